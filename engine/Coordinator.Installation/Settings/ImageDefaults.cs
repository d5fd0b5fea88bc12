using Coordinator.Client.Settings;
using Coordinator.Grains.Storage;

namespace Coordinator.Installation;

/// <summary>
/// What holds in the container image where nobody says otherwise. On a new volume the silo secures itself; a volume that an
/// earlier image has made is served as it was, without TLS; with a PostgreSQL elsewhere the program's own defaults hold.
/// Invariant: no volume loses its security because a setting was left out, as a file in it says how it has begun.
/// </summary>
internal sealed class ImageDefaults
{
    /// <summary>Beside the program in the image, and nowhere else.</summary>
    public const string FileName = "appsettings.container.json";

    private const string NoteName = "image.defaults";

    // Sections of the file.
    private const string Always = "Always";
    private const string NewVolume = "NewVolume";
    private const string FormerVolume = "FormerVolume";

    private readonly string _folder;
    private readonly string _toNote;

    private ImageDefaults(IConfiguration image, IConfigurationRoot given, string programFolder)
    {
        string givenFolder = Given(given, "DataFolder");
        bool hasFolder = givenFolder.Length > 0;
        _folder = hasFolder
            ? SettingText.ResolvePath(givenFolder, out _)
            : DataFolder.InContainer(image[$"{Always}:DataFolder"]!, programFolder);
        ImageVolume.Check(_folder);

        // A note that a power failure has emptied is taken for a new volume's: that is the safe way to be wrong.
        bool isFormer = File.Exists(Note) ? File.ReadAllText(Note).Trim() == FormerVolume : FolderLock.WasTaken(_folder);
        bool? isOpen = bool.TryParse(SettingText.Clean(Given(given, "AllowInsecure")), out bool value) ? value : null;
        bool hasDatabase = !string.IsNullOrWhiteSpace(given.GetConnectionString(StorageOptions.SectionName));
        string? section = hasDatabase && (hasFolder || !isFormer) ? null : isOpen ?? isFormer ? FormerVolume : NewVolume;
        _toNote = isFormer && isOpen != false ? FormerVolume : NewVolume;
        Settings = new ConfigurationBuilder()
            .AddInMemoryCollection(new[] { Always, section }.OfType<string>()
                .SelectMany(name => image.GetSection(name).AsEnumerable(makePathsRelative: true))
                .Where(setting => setting.Value is not null)
                .Select(setting => KeyValuePair.Create($"{StorageOptions.SectionName}:{setting.Key}", setting.Value)))
            .Build();
    }

    /// <summary>Whether this program is the one of the image.</summary>
    public static bool IsImage => File.Exists(Path.Combine(AppContext.BaseDirectory, FileName));

    /// <summary>To be put over the program's own, and below what somebody has set.</summary>
    public IConfiguration Settings { get; }

    private string Note => Path.Combine(_folder, NoteName);

    /// <summary>Null: this is not the image.</summary>
    /// <param name="given">What somebody has set, over what is shipped with the program.</param>
    /// <exception cref="StartupException">The volume cannot be used.</exception>
    public static ImageDefaults? Find(IConfigurationRoot given, string programFolder)
    {
        string file = Path.Combine(programFolder, FileName);
        return File.Exists(file)
            ? new ImageDefaults(new ConfigurationBuilder().AddJsonFile(file).Build(), given, programFolder)
            : null;
    }

    /// <summary>To be called before the silo first uses the folder: one that was used and has no note is an earlier image's.</summary>
    /// <exception cref="StartupException">The volume cannot be written.</exception>
    public void Keep()
    {
        if (File.Exists(Note) && File.ReadAllText(Note).Trim() == _toNote)
            return;
        try
        {
            TraversableFolder.Create(_folder);
            DurableFile.Write(Note, _toNote + "\n");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new StartupException(ExitCode.Failed, $"The volume {_folder} cannot be written: {e.Message}", e);
        }
    }

    /// <summary>What is shipped with the program is nobody's word.</summary>
    private static string Given(IConfigurationRoot given, string option) =>
        SiloConfiguration.IsGiven(given, option) ? given[$"{StorageOptions.SectionName}:{option}"] ?? "" : "";
}
