using System.Globalization;
using Coordinator.Contracts;

namespace Coordinator.Silo.Http;

internal enum FieldKind { Text, Number, Flag, List, Texts, Other }

/// <param name="Text">The text, the number's digits as they were sent, or "true" or "false".</param>
/// <param name="Items">Of a list of objects.</param>
/// <param name="Texts">Of a list of strings; an empty list may be either.</param>
internal readonly record struct RequestField(
    FieldKind Kind, string Text, IReadOnlyList<RequestFields>? Items = null, IReadOnlyList<string>? Texts = null);

/// <summary>
/// The named fields of one request, from its JSON body or its query string. The first problem is kept, and what is read
/// after it must not be used. Invariant: when <see cref="Validate"/> gives null, every field was known, of the right
/// type and within its bounds.
/// </summary>
/// <param name="untyped">All values are text, as in a query string: digits are a number.</param>
internal sealed class RequestFields(Dictionary<string, RequestField> fields, bool untyped)
{
    private RequestRefusal? _problem;
    private string _groupNamedBy = "";

    /// <summary>
    /// The group that the request names, by a session id or the field "group"; null: it follows from the names in the
    /// request.
    /// </summary>
    public int? RequestedGroup { get; private set; }

    /// <summary>
    /// The first problem, or a field that nothing has read; null if there is neither. To be called after all reads.
    /// </summary>
    public RequestRefusal? Validate()
    {
        if (_problem is null && fields.Keys.Order(StringComparer.Ordinal).FirstOrDefault() is { } unknown)
            Refuse(ErrorCode.InvalidRequest, $"There is no field \"{unknown}\" here.");
        return _problem;
    }

    /// <summary>A number or a number in a string: ids are 64 bits, which JSON's readers do not all keep.</summary>
    /// <returns>0 when it is missing and not required.</returns>
    public long Id(string name, bool required)
    {
        if (!Take(name, required, ErrorCode.InvalidRequest, out RequestField field))
            return 0;
        if (field.Kind is FieldKind.Text or FieldKind.Number && IsCount(field.Text, out long id))
            return id;
        return Refuse(ErrorCode.InvalidRequest, $"\"{name}\" is not an id: a whole number from 1 on.");
    }

    /// <summary>A session's id, which says the group too.</summary>
    /// <param name="groups">The number of groups in the cluster.</param>
    /// <returns>0 when it is missing and not required.</returns>
    public long Session(string name, bool required, int groups)
    {
        if (!Take(name, required, ErrorCode.InvalidRequest, out RequestField field))
            return 0;
        if (field.Kind is not (FieldKind.Text or FieldKind.Number) || SessionIdFormat.Parse(field.Text, groups) is not { } session)
            return Refuse(ErrorCode.InvalidRequest, $"\"{name}\": {SessionIdFormat.Allowed(groups)}");
        RequireGroup(session.Group, $"session {field.Text}");
        return session.Id;
    }

    /// <summary>Reads the field "group", for requests that no name assigns to a group.</summary>
    public void ReadGroup(int groups)
    {
        if (NonNegativeNumber("group") is not { } group)
            return;
        if (group < groups)
            RequireGroup((int)group, "\"group\"");
        else
            Refuse(ErrorCode.InvalidRequest, groups == 1 ? "There is only group 0." : $"There are groups 0 to {groups - 1}.");
    }

    /// <param name="by">The part of the request that names the group, for the message.</param>
    public void RequireGroup(int group, string by)
    {
        if (RequestedGroup is { } named && named != group)
            Refuse(ErrorCode.SpansGroups, $"Of group {named} is {_groupNamedBy}, of group {group} {by}: one request is about one group.");
        (RequestedGroup, _groupNamedBy) = (group, by);
    }

    /// <returns>0 when it is missing.</returns>
    public long PositiveNumber(string name, long max = long.MaxValue)
    {
        if (!Take(name, required: false, ErrorCode.InvalidRequest, out RequestField field))
            return 0;
        if (IsNumber(field) && IsCount(field.Text, out long count) && count <= max)
            return count;
        return Refuse(ErrorCode.InvalidRequest, $"\"{name}\" is not a whole number from 1 to {max}.");
    }

    public string? Text(string name)
    {
        if (!Take(name, required: false, ErrorCode.InvalidRequest, out RequestField field))
            return null;
        if (field.Kind == FieldKind.Text)
            return field.Text;
        Refuse(ErrorCode.InvalidRequest, $"\"{name}\" is not a string.");
        return null;
    }

    /// <param name="problemOf">The rule for it: null, or what is wrong.</param>
    public string Text(string name, Func<string?, string?> problemOf, ErrorCode code)
    {
        string text = Text(name) ?? "";
        if (problemOf(text) is { } problem)
            Refuse(code, $"\"{name}\": {problem}");
        return text;
    }

    /// <summary>A number for which 0 has a meaning of its own; null when it is missing.</summary>
    public long? NonNegativeNumber(string name)
    {
        if (!Take(name, required: false, ErrorCode.InvalidRequest, out RequestField field))
            return null;
        if (IsNumber(field) && (field.Text == "0" || IsCount(field.Text, out _)))
            return long.Parse(field.Text, NumberStyles.None, CultureInfo.InvariantCulture);
        Refuse(ErrorCode.InvalidRequest, $"\"{name}\" is not a whole number from 0 on.");
        return null;
    }

    public bool? Flag(string name)
    {
        if (!Take(name, required: false, ErrorCode.InvalidRequest, out RequestField field))
            return null;
        if (field.Text is "true" or "false" && (field.Kind == FieldKind.Flag || untyped))
            return field.Text == "true";
        Refuse(ErrorCode.InvalidRequest, $"\"{name}\" is neither true nor false.");
        return null;
    }

    /// <summary>A list of objects.</summary>
    /// <returns>Empty when it is missing.</returns>
    public IReadOnlyList<RequestFields> List(string name)
    {
        if (!Take(name, required: false, ErrorCode.InvalidRequest, out RequestField field))
            return [];
        if (field.Items is { } items)
            return items;
        Refuse(ErrorCode.InvalidRequest, $"\"{name}\" is not a list of objects.");
        return [];
    }

    /// <summary>A list of strings.</summary>
    /// <returns>Empty when it is missing.</returns>
    public IReadOnlyList<string> Texts(string name)
    {
        if (!Take(name, required: false, ErrorCode.InvalidRequest, out RequestField field))
            return [];
        if (field.Texts is { } texts)
            return texts;
        Refuse(ErrorCode.InvalidRequest, $"\"{name}\" is not a list of strings.");
        return [];
    }

    /// <summary>Whether it is there; it stays unread.</summary>
    public bool Has(string name) => fields.ContainsKey(name);

    /// <summary>The field "kind", of a holding.</summary>
    /// <returns>Null when it is missing.</returns>
    public HoldingKind? Kind()
    {
        if (Text("kind") is not { } name)
            return null;
        HoldingKind? kind = HoldingJson.KindOf(name);
        if (kind is null)
            Refuse(ErrorCode.InvalidRequest, "\"kind\" is none of: lock, semaphore, election, lease.");
        return kind;
    }

    /// <summary>One of a few words.</summary>
    /// <returns>The first of them when it is missing.</returns>
    public string Choice(string name, params ReadOnlySpan<string> choices)
    {
        if (!Take(name, required: false, ErrorCode.InvalidRequest, out RequestField field))
            return choices[0];
        if (field.Kind is FieldKind.Text or FieldKind.Flag && choices.Contains(field.Text))
            return field.Text;
        Refuse(ErrorCode.InvalidRequest, $"\"{name}\" is none of: {string.Join(", ", choices!)}.");
        return choices[0];
    }

    /// <summary>Seconds, fractions too, rounded up to whole microseconds.</summary>
    /// <returns>Null when it is missing.</returns>
    public long? Microseconds(string name, ErrorCode code, TimeSpan min, TimeSpan max)
    {
        if (!Take(name, required: false, code, out RequestField field))
            return null;
        // NumberStyles.Float knows "NaN" and "Infinity" in a query string; neither is within the bounds.
        if (IsNumber(field)
            && double.TryParse(field.Text, NumberStyles.Float, CultureInfo.InvariantCulture, out double seconds)
            && seconds >= min.TotalSeconds && seconds <= max.TotalSeconds)
        {
            return (long)Math.Ceiling(seconds * 1_000_000);
        }

        Refuse(code, $"\"{name}\" is not a number of seconds from {min.TotalSeconds} to {max.TotalSeconds}.");
        return null;
    }

    /// <summary>A point in time, in ISO 8601; without an offset in UTC.</summary>
    /// <returns>0 when it is missing and not required.</returns>
    public long UnixMilliseconds(string name, bool required = false)
    {
        if (!Take(name, required, ErrorCode.InvalidRequest, out RequestField field))
            return 0;
        bool isTime = DateTimeOffset.TryParseExact(
            field.Text, "yyyy-MM-ddTHH:mm:ss.FFFFFFFK", CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out DateTimeOffset time);
        return isTime && field.Kind == FieldKind.Text && time > DateTimeOffset.UnixEpoch
            ? time.ToUnixTimeMilliseconds()
            : Refuse(ErrorCode.InvalidRequest, $"\"{name}\" is no time after 1970 as 2026-12-31T02:00:00Z.");
    }

    /// <summary>True when the field is the string <paramref name="word"/>; otherwise it stays unread.</summary>
    public bool TryTakeWord(string name, string word) =>
        fields.TryGetValue(name, out RequestField field) && field == new RequestField(FieldKind.Text, word) && fields.Remove(name);

    public long Refuse(ErrorCode code, string message)
    {
        _problem ??= new RequestRefusal(code, message);
        return 0;
    }

    private bool Take(string name, bool required, ErrorCode code, out RequestField field)
    {
        bool found = fields.Remove(name, out field);
        if (!found && required)
            Refuse(code, $"\"{name}\" is missing.");
        return found;
    }

    private bool IsNumber(RequestField field) => field.Kind == FieldKind.Number || (untyped && field.Kind == FieldKind.Text);

    private static bool IsCount(string text, out long count) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out count) && count > 0;
}
