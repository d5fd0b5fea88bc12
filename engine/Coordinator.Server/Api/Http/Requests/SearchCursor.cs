using System.Globalization;
using Coordinator.Contracts;

namespace Coordinator.Server.Http;

/// <summary>
/// The position at which a search resumes, which consists of a Raft group and the last name that was returned from that
/// group. Callers receive the cursor as GROUP:KIND:NAME and send it back unchanged.
/// </summary>
internal readonly record struct SearchCursor(int Group, HoldingKind Kind, string Name)
{
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"{Group}:{LockStateJson.KindName(Kind)}:{Name}");

    /// <summary>Reads the "after" field. Without it, the search starts from the beginning.</summary>
    public static SearchCursor Read(RequestFields fields, int groups)
    {
        if (fields.Text("after") is not { } text)
            return new SearchCursor(0, default, "");
        if (text.Split(':', 3) is [var group, var kind, var name]
            && int.TryParse(group, NumberStyles.None, CultureInfo.InvariantCulture, out int number) && number < groups
            && LockStateJson.KindOf(kind) is { } known && ResourceName.PrefixProblem(name) is null)
        {
            return new SearchCursor(number, known, name);
        }
        fields.Reject(ErrorCode.InvalidRequest, "\"after\" must be the \"next\" value of an earlier response.");
        return default;
    }
}
