using Coordinator.Installation.Postgres;

namespace Coordinator.Tests.Installation;

public sealed class PostmasterPidFileTests
{
    private const string Complete = "6636\n/data/cluster\n1795221499\n5432\n/tmp/s\n\n 11657448         4\nready   \n";

    [Fact]
    public void A_complete_file_is_parsed()
    {
        PostmasterPidFile file = PostmasterPidFile.Parse(Complete)!;
        Assert.Equal(
            new PostmasterPidFile(
                6636, "/data/cluster", DateTimeOffset.FromUnixTimeSeconds(1795221499), 5432, "/tmp/s", "ready"),
            file);
        Assert.True(file.IsReady);
    }

    [Fact]
    public void A_truncated_file_is_never_ready_and_never_misparsed()
    {
        for (int length = 0; length < Complete.Length - "   \n".Length; length++)
        {
            PostmasterPidFile? file = PostmasterPidFile.Parse(Complete[..length]);
            Assert.False(file?.IsReady ?? false);
            Assert.True(file is null or { Pid: 6636, Port: 5432, SocketFolder: "/tmp/s" });
        }
    }

    [Fact]
    public void Replacing_a_stale_pid_keeps_the_rest_of_the_file()
    {
        string folder = Directory.CreateTempSubdirectory("pid-test-").FullName;
        try
        {
            File.WriteAllText(Path.Combine(folder, PostmasterPidFile.Name), Complete);
            PostmasterPidFile.ReplaceStalePid(folder);
            string[] lines = File.ReadAllLines(Path.Combine(folder, PostmasterPidFile.Name));
            Assert.Equal(PostmasterPidOwner.Nobody, Postmaster.HolderOf(PostmasterPidFile.Read(folder)!, folder));
            Assert.Equal(Complete.Split('\n')[1..^1], lines[1..]);
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    [Theory]
    [InlineData("/usr/bin/postgres\0-D\0cluster\0-k\0/tmp/s", true)]
    [InlineData("/usr/bin/postgres\0-D\0cluster\0-k\0/tmp/coordinator-x", false)]
    [InlineData("postgres: checkpointer ", false)]
    [InlineData("", false)]
    [InlineData("/usr/bin/postgres\0-D\0/var/lib/other", null)]
    public void A_process_can_be_identified_as_the_PostgreSQL_server_from_its_command_line_alone(string commandLine, bool? isServer) =>
        Assert.Equal(isServer, Postmaster.IsNamedIn(commandLine, PostmasterPidFile.Parse(Complete)!));
}
