using System.Globalization;
using Coordinator.Contracts;

namespace Coordinator.Silo.Http;

/// <summary>
/// Where a search goes on: in which group, and after which name there. Callers are given it as a text, GROUP:KIND:NAME, and send it
/// back as it is.
/// </summary>
internal readonly record struct SearchCursor(int Group, HoldingKind Kind, string Name)
{
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"{Group}:{HoldingJson.KindName(Kind)}:{Name}");

    /// <summary>Takes the field "after"; without it a search begins at its beginning.</summary>
    public static SearchCursor Read(RequestFields fields, int groups)
    {
        if (fields.Text("after") is not { } text)
            return new SearchCursor(0, default, "");
        if (text.Split(':', 3) is [var group, var kind, var name]
            && int.TryParse(group, NumberStyles.None, CultureInfo.InvariantCulture, out int number) && number < groups
            && HoldingJson.KindOf(kind) is { } known && ResourceName.PrefixProblem(name) is null)
        {
            return new SearchCursor(number, known, name);
        }
        fields.Refuse(ErrorCode.InvalidRequest, "\"after\" is the \"next\" of an earlier answer.");
        return default;
    }
}
