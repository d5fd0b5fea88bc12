using Coordinator.Client.Settings;
using Coordinator.Grains.Storage;
using Coordinator.Installation.Postgres;

namespace Coordinator.Installation;

/// <summary>Reads where a silo keeps what it stores, and gathers what is wrong with that.</summary>
internal static class StorageOptionsReader
{
    public const string DefaultDataFolder = "./data";

    public static StorageOptions Read(IConfiguration configuration, SettingReader settings) => new()
    {
        ConnectionString = ReadConnectionString(configuration, settings),
        DataFolder = ReadDataFolder(configuration, settings),
        Join = settings.Path("Join"),
        Postgres = new PostgresOptions(
            settings.Path("Postgres:BinFolder"),
            settings.Text("Postgres:RunAs", "postgres"),
            settings.Duration("Postgres:StartTimeout", TimeSpan.FromMinutes(2), TimeSpan.FromSeconds(1), TimeSpan.FromHours(1))),
    };

    public static HostKind ReadHost(SettingReader settings) => settings.Choice("Host", HostKind.Orleans, "Orleans, Embedded or Cluster");

    /// <summary>It alone, whatever else is wrong or missing.</summary>
    public static string ReadDataFolder(IConfiguration configuration) =>
        ReadDataFolder(configuration, new SettingReader(configuration.GetSection(StorageOptions.SectionName)));

    private static string ReadDataFolder(IConfiguration configuration, SettingReader settings)
    {
        string folder = settings.Path("DataFolder") ?? Path.GetFullPath(settings.Text("DataFolder", DefaultDataFolder));
        if (Environment.GetEnvironmentVariable("DOTNET_RUNNING_IN_CONTAINER") != "true" || SiloConfiguration.IsGiven(configuration, "DataFolder"))
            return folder;
        string found = DataFolder.InContainer(folder, AppContext.BaseDirectory);
        if (found != folder)
            settings.AddNote($"The data is in {found}, where an earlier start has left it, and not in {folder}: see that it is kept, in a volume there.");
        return found;
    }

    private static string? ReadConnectionString(IConfiguration configuration, SettingReader settings)
    {
        string text = SettingText.Clean(configuration.GetConnectionString(StorageOptions.SectionName) ?? "");
        if (text.Length == 0)
        {
            return null;
        }

        try
        {
            return ConnectionStringReader.Read(text).ConnectionString;
        }
        catch (DatabaseRefusedException e)
        {
            settings.AddProblem(
                $"ConnectionStrings:Coordinator: {e.Message} Allowed is for instance "
                + "\"Host=localhost;Username=coordinator;Password=…;Database=coordinator\" or "
                + "\"postgres://coordinator:…@localhost/coordinator\".");
            return null;
        }
    }
}
