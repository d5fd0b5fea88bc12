using System.Collections.Concurrent;
using Coordinator.Tests.Server;

namespace Coordinator.Tests.Fuzz;

/// <summary>
/// Counts the outcomes of the fuzz cases, to detect a run in which no request succeeded or no request was rejected.
/// </summary>
internal sealed class FuzzCounts
{
    private readonly ConcurrentDictionary<string, int> _counts = new();

    public int this[string what] => _counts.GetValueOrDefault(what);

    public void Count(HttpReply response)
    {
        int status = (int)response.Status;
        if (status < 500)
            Add($"HTTP {status / 100}xx");
        else
            Add($"HTTP {status}{(response.Body.Length > 0 ? $" {response.Code}" : "")}");
    }

    public void Closed() => Add("HTTP closed");

    public void LeftWaiting() => Add("HTTP waits left");

    public void Add(string what) => _counts.AddOrUpdate(what, 1, (_, count) => count + 1);

    public override string ToString() =>
        string.Join(", ", _counts.OrderBy(count => count.Key, StringComparer.Ordinal).Select(count => $"{count.Value} {count.Key}"));
}
