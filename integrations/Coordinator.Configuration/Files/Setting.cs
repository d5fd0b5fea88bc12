namespace Coordinator.Configuration;

/// <summary>A setting that is read from or written to a settings file.</summary>
/// <param name="Path">The setting's name, with segments separated by ':', as in "Shop:Currency".</param>
/// <param name="Value">The value, as text or JSON.</param>
/// <param name="IsJson">
/// Whether <paramref name="Value"/> is JSON: a number, a Boolean, null, a list or an object. The default is
/// <see langword="false"/>.
/// </param>
public sealed record Setting(string Path, string Value, bool IsJson = false);
