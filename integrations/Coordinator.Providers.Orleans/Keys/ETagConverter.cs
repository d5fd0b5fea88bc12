using System.Globalization;

namespace Coordinator.Providers.Orleans.Keys;

/// <summary>
/// Converts between Orleans ETags and the revision that last wrote a row's key. Revision 0 means that the row does not
/// exist.
/// </summary>
internal static class ETagConverter
{
    public static string Of(long revision) => revision.ToString(CultureInfo.InvariantCulture);

    /// <summary>Parses an ETag.</summary>
    /// <returns><see langword="false"/> if the text is not a revision and therefore cannot match any row.</returns>
    public static bool TryParse(string? etag, out long revision) =>
        long.TryParse(etag, NumberStyles.None, CultureInfo.InvariantCulture, out revision);
}
