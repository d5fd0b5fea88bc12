using Coordinator.Client.Settings;
using Coordinator.Grains.Storage;
using Coordinator.Installation;
using Coordinator.Silo.Access;

namespace Coordinator.Silo.Hosting;

/// <summary>
/// The operator's token, in the data folder: whoever can read that may do everything anyway. Made at the first start.
/// </summary>
internal static class OperatorTokenFile
{
    private const string FileName = "operator.token";

    /// <summary>A shorter text could be guessed.</summary>
    public const int CharactersMin = 20;

    public static string PathIn(string dataFolder) => Path.Combine(dataFolder, FileName);

    /// <summary>The options with the token and its file. A file that they name has to be there.</summary>
    /// <exception cref="StartupException">It cannot be read or written.</exception>
    public static CoordinatorOptions ReadOrMake(CoordinatorOptions options)
    {
        string path = options.OperatorTokenPath ?? PathIn(options.DataFolder);
        return options with { OperatorToken = ReadOrMake(path, mayMake: options.OperatorTokenPath is null), OperatorTokenPath = path };
    }

    /// <exception cref="StartupException">It cannot be used.</exception>
    public static string Read(string path) => ReadOrMake(path, mayMake: false);

    private static string ReadOrMake(string path, bool mayMake)
    {
        try
        {
            if (mayMake && DurableFile.Read(path) is null)
                DurableFile.WriteSecret(path, AccessTokenCache.NewToken() + "\n");
            // As text: editors save it with a byte-order mark, in UTF-16, and with a line end.
            string token = SettingText.Clean(File.ReadAllText(path));
            return token.Length >= CharactersMin
                ? token
                : throw new StartupException(
                    ExitCode.BadOptions,
                    $"{path} has a token of {token.Length} characters; it has to have at least {CharactersMin}."
                    + (mayMake ? " Delete the file: the next start makes a new one." : ""));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new StartupException(ExitCode.Failed, $"The operator's token in {path} cannot be used: {e.Message}", e);
        }
    }
}
