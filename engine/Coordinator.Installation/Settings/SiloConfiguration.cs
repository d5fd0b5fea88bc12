using System.Text.Json;
using Coordinator.Client;
using Coordinator.Client.Settings;
using Microsoft.Extensions.Configuration.Json;

namespace Coordinator.Installation;

/// <summary>Where options come from: appsettings.json beside the program, the file of --config, the environment, the command line; the later wins.</summary>
internal static class SiloConfiguration
{
    private const string FileName = "appsettings.json";

    /// <summary>Whether somebody has set the option, and not only the file that is shipped with the program.</summary>
    public static bool IsGiven(IConfiguration configuration, string option) =>
        IsSet((IConfigurationRoot)configuration, $"{StorageOptions.SectionName}:{option}");

    /// <param name="path">With its section.</param>
    public static bool IsSet(IConfigurationRoot configuration, string path) => configuration.Providers.Any(provider =>
        provider is not (JsonConfigurationProvider { Source.Path: FileName } or ChainedConfigurationProvider)
        && (provider.TryGet(path, out _) || provider.GetChildKeys([], path).Any()));

    /// <exception cref="StartupException">The command line or a file cannot be read.</exception>
    public static IConfiguration Load(string[] args)
    {
        CommandLine.Check(args);
        string? given = CommandLine.FindConfigFile(args) is { } file ? FindFile(file) : null;
        CheckEncoding(Path.Combine(AppContext.BaseDirectory, FileName));
        if (given is not null)
            CheckEncoding(given);
        IConfigurationRoot configuration = Build(args, given, null);
        return ImageDefaults.Find(configuration, AppContext.BaseDirectory) is { } image ? Build(args, given, image.Settings) : configuration;
    }

    /// <param name="image">What the container image says otherwise than the program's file; null: this is none.</param>
    private static IConfigurationRoot Build(string[] args, string? given, IConfiguration? image)
    {
        IConfigurationBuilder builder = new ConfigurationBuilder()
            .SetBasePath(AppContext.BaseDirectory)
            .SetFileLoadExceptionHandler(context => throw Refused(context))
            .AddJsonFile(FileName, optional: true);
        if (image is not null)
            builder.AddConfiguration(image);
        if (given is not null)
            builder.AddJsonFile(given, optional: false);
        return builder.AddEnvironmentVariables().AddCommandLine(args, CommandLine.ShortNames).Build();
    }

    private static string FindFile(string text)
    {
        string path = SettingText.ResolvePath(text, out string? asItStands);
        return asItStands ?? (File.Exists(path)
            ? path
            : throw new StartupException(ExitCode.BadOptions, $"There is no file {SettingText.Printable(path)} (--config)."));
    }

    /// <summary>.NET reads U+FFFD in the place of what is not in UTF-8. In a comment that is no harm; in a password it is.</summary>
    private static void CheckEncoding(string file)
    {
        string misread;
        try
        {
            byte[] content = File.Exists(file) ? File.ReadAllBytes(file) : [];
            if (content is [not 0, 0, ..] or [0, not 0, ..])
                throw new StartupException(ExitCode.BadOptions, $"{file} is not in UTF-8: save it so.");
            if (content.Length == 0 || TextDecoder.Decode(content) is not null)
                return;
            misread = string.Join(", ", new ConfigurationBuilder().AddJsonStream(new MemoryStream(content)).Build().AsEnumerable()
                .Where(setting => setting.Value?.Contains('\uFFFD') == true).Select(setting => setting.Key));
        }
        // Who reads it says so.
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException or FormatException)
        {
            return;
        }
        if (misread.Length > 0)
            throw new StartupException(ExitCode.BadOptions, $"{file} is not in UTF-8, so {misread} would be misread: save it so.");
    }

    private static StartupException Refused(FileLoadExceptionContext context)
    {
        FileConfigurationSource source = context.Provider.Source;
        string file = source.FileProvider?.GetFileInfo(source.Path!).PhysicalPath ?? source.Path!;
        Exception cause = context.Exception;
        while (cause is not JsonException && cause.InnerException is { } inner)
            cause = inner;

        // Counted from 0. The message tells the place once more, in the parser's words.
        string place = cause is JsonException { LineNumber: { } line, BytePositionInLine: { } at } ? $", line {line + 1}, character {at + 1}" : "";
        string what = cause.Message.Split(" LineNumber:")[0];
        return new StartupException(ExitCode.BadOptions, $"{file}{place}: {what}", context.Exception);
    }
}
