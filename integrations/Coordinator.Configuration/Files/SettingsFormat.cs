namespace Coordinator.Configuration;

/// <summary>Specifies the format of a settings file.</summary>
public enum SettingsFormat
{
    /// <summary>JSON, as in appsettings.json. Comments and trailing commas are allowed.</summary>
    Json,

    /// <summary>The .env format, with one line per setting and name segments separated by "__".</summary>
    Env,
}
