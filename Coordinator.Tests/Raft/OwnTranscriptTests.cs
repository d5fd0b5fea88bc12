using Coordinator.Tests.Conformance;

namespace Coordinator.Tests.Raft;

/// <summary>
/// Runs the project's own Raft test transcripts, which use the format of the public reference transcripts and cover
/// additional cases. Every file in <c>Transcripts</c> is run, regardless of its name.
/// </summary>
public sealed class OwnTranscriptTests
{
    private const string Folder = "Coordinator.Tests/Raft/Transcripts";

    public static TheoryData<string> Files() =>
    [
        .. Directory.GetFiles(ProjectFiles.PathOf(Folder)).Select(path => Path.GetFileName(path)!)
            .Order(StringComparer.Ordinal),
    ];

    [Theory]
    [MemberData(nameof(Files))]
    public void A_transcript_runs_as_written(string file) =>
        Transcripts.Run(DirectiveFile.Parse(ProjectFiles.Read($"{Folder}/{file}")), file);
}
