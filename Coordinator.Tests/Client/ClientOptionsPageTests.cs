using System.Globalization;
using System.Reflection;
using System.Text.RegularExpressions;
using Coordinator.Client;
using Coordinator.Tests.Raft;

namespace Coordinator.Tests.Client;

/// <summary>Checks that docs/client.md lists the client options with their defaults, and the acquire options.</summary>
public sealed partial class ClientOptionsPageTests
{
    private static readonly string Page = ProjectFiles.Read("docs/client.md");

    [Fact]
    public void Every_client_option_is_documented_with_its_default()
    {
        CoordinatorClientOptions options = new();
        Assert.Equal(
            OptionsOf<CoordinatorClientOptions>().Select(option => $"{option.Name} {DefaultOf(option, options)}"),
            RowsBelow("## Options of the client").Select(row => $"{row.Option} {row.Default}"));
    }

    [Fact]
    public void Every_acquire_option_is_documented() => Assert.Equal(
        OptionsOf<AcquireOptions>().Select(option => option.Name), RowsBelow("## Locks").Select(row => row.Option));

    private static IEnumerable<PropertyInfo> OptionsOf<T>() =>
        typeof(T).GetProperties(BindingFlags.Public | BindingFlags.Instance).OrderBy(option => option.Name, StringComparer.Ordinal);

    private static string DefaultOf(PropertyInfo option, CoordinatorClientOptions options) => option.Name switch
    {
        nameof(CoordinatorClientOptions.Endpoints) => $"`{CoordinatorClientOptions.DefaultEndpoint}`",
        nameof(CoordinatorClientOptions.ClientName) => "machine and process",
        nameof(CoordinatorClientOptions.TimeProvider) => "the system's",
        _ => option.GetValue(options) switch
        {
            null => "–",
            TimeSpan { TotalSeconds: >= 1 } time => $"{time.TotalSeconds} s",
            TimeSpan time => $"{time.TotalMilliseconds} ms",
            bool flag => flag ? "true" : "false",
            var value => Convert.ToString(value, CultureInfo.InvariantCulture)!,
        },
    };

    private static IEnumerable<(string Option, string Default)> RowsBelow(string heading) => Row()
        .Matches(Page.Split(heading + "\n", 2)[1].Split("\n## ", 2)[0])
        .Select(row => (row.Groups[1].Value, row.Groups[2].Value)).OrderBy(row => row.Item1, StringComparer.Ordinal);

    [GeneratedRegex(@"^\| `([A-Za-z]+)` \| ([^|]+) \| ", RegexOptions.Multiline)]
    private static partial Regex Row();
}
