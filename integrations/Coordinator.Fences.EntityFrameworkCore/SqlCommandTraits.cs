using System.Collections.Frozen;
using System.Text.RegularExpressions;

namespace Coordinator.Fences.EntityFrameworkCore;

/// <summary>
/// Describes what the SQL text of a command can do. Invariant: a statement counts as a write unless it is recognized as
/// a query or as a statement that affects only the session.
/// </summary>
internal sealed partial class SqlCommandTraits
{
    /// <summary>A pattern, valid in .NET and PostgreSQL, for procedural code that ends its own transaction.</summary>
    public const string EndsTransactionPattern = @"[;\s](commit|rollback)(\s+and\s+(no\s+)?chain)?\s*;";

    /// <summary>A pattern, valid in .NET and PostgreSQL, that captures the name of a called procedure.</summary>
    public const string CallPattern = """[;\s]call\s+(?:[\w"]+\.)?"?(\w+)""";

    /// <summary>
    /// Keywords and built-in functions that often precede a parenthesis. Listing them only saves a catalog query.
    /// </summary>
    private static readonly FrozenSet<string> Harmless = FrozenSet.Create(
        StringComparer.Ordinal,
        "all", "and", "any", "array", "as", "avg", "by", "case", "cast", "coalesce", "count", "date_part", "date_trunc", "distinct", "else", "exists",
        "filter", "from", "greatest", "in", "join", "lateral", "least", "length", "lower", "max", "min", "not", "now", "nullif", "on", "or", "over",
        "row_number", "select", "strpos", "substring", "sum", "then", "union", "unnest", "upper", "values", "when", "where");

    private readonly HashSet<string> _routines = new(StringComparer.Ordinal);

    private SqlCommandTraits()
    {
    }

    /// <summary>Whether a statement writes or locks data, regardless of the functions that it calls.</summary>
    public bool Writes { get; private set; }

    /// <summary>Whether PostgreSQL would reject a statement inside a transaction, such as <c>VACUUM</c>.</summary>
    public bool RejectsTransaction { get; private set; }

    /// <summary>Whether the text begins a transaction that a later command must end.</summary>
    public bool LeavesTransactionOpen { get; private set; }

    /// <summary>The isolation level that the text sets for its first transaction, or null if it sets none.</summary>
    public string? IsolationLevel { get; private set; }

    /// <summary>The names of the functions that queries call, and of the procedures that are called.</summary>
    public IReadOnlyCollection<string> Routines => _routines;

    public static SqlCommandTraits Of(string sql)
    {
        SqlCommandTraits effects = new();
        List<string> statement = [];
        for (Match token = Token().Match(sql); token.Success; token = token.NextMatch())
        {
            if (token.Value == ";")
            {
                effects.Add(statement);
                statement.Clear();
            }
            else if (!token.Groups["comment"].Success && (statement.Count > 0 || token.Value != "("))
            {
                statement.Add(token.Groups["word"].Success ? token.Value.ToLowerInvariant() : token.Value);
            }
        }
        effects.Add(statement);
        return effects;
    }

    private void Add(List<string> statement)
    {
        if (!Writes && statement is ["begin" or "start", ..] or ["set", "transaction", ..])
            IsolationLevel ??= statement.Contains("serializable") ? "SERIALIZABLE" : statement.Contains("repeatable") ? "REPEATABLE READ" : null;
        switch (statement)
        {
            case [] or ["set" or "reset" or "show" or "savepoint" or "release" or "listen" or "unlisten" or "discard" or "deallocate", ..]:
            case ["fetch" or "move" or "close", ..] or ["rollback", "to", ..] or ["rollback", _, "to", ..]:
                break;
            case ["begin" or "start", ..]:
                LeavesTransactionOpen = true;
                break;
            case ["commit" or "end" or "rollback" or "abort", ..]:
                LeavesTransactionOpen = false;
                break;
            case ["select" or "with" or "values" or "table" or "explain" or "declare", ..]:
                AddQuery(statement);
                break;
            case ["call", ..]:
                Writes = true;
                AddQuery(statement);
                break;
            case ["vacuum" or "cluster" or "reindex", ..] or ["create" or "alter" or "drop", "database" or "tablespace" or "system" or "subscription", ..]:
            case ["create" or "alter" or "drop", ..] when statement.Contains("concurrently"):
            case ["do", ..] when statement.Exists(EndsTransaction().IsMatch):
                Writes = RejectsTransaction = true;
                break;
            case ["do", ..]:
                Writes = true;
                foreach (Match call in statement.SelectMany(token => Call().Matches(token)))
                    _routines.UnionWith([call.Groups[1].Value, call.Groups[1].Value.ToLowerInvariant()]);
                break;
            default:
                Writes = true;
                break;
        }
    }

    private void AddQuery(List<string> statement)
    {
        for (int i = 1; i < statement.Count; i++)
        {
            (string previous, string token) = (statement[i - 1], statement[i]);
            // Row locks count as writes, because a paused holder would block its successor with them.
            Writes |= (previous, token) is (not ("." or "as"), "insert" or "update" or "delete" or "merge" or "into") or ("for" or "key", "share");
            if (token == "(" && previous is ['"', .. var quoted, '"'])
                _routines.Add(quoted.Replace("\"\"", "\"", StringComparison.Ordinal));
            else if (token == "(" && (char.IsLetter(previous[0]) || previous[0] == '_') && !Harmless.Contains(previous))
                _routines.Add(previous);
        }
    }

    [GeneratedRegex(
        """
        (?<comment> --[^\r\n]* | /\* (?> /\*(?<depth>) | \*/(?<-depth>) | (?!\*/). )* \*/ )
        | [eE]' (?> [^'\\]+ | \\. | '' )* ' | ' [^']* ' | " (?> [^"]+ | "" )* "
        | (?<tag> \$ (?: [^\W\d]\w* )? \$ ) .*? \k<tag>
        | @\w+ | (?<word> [^\W\d][\w$]* ) | \S
        """,
        RegexOptions.IgnorePatternWhitespace | RegexOptions.Singleline)]
    private static partial Regex Token();

    [GeneratedRegex(EndsTransactionPattern, RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex EndsTransaction();

    [GeneratedRegex(CallPattern, RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex Call();
}
