using System.Text;
using Coordinator.Contracts;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Coordinator.Hosting;

/// <summary>
/// Polls the partition source of a service or job. Invariant: only a complete result that arrives in time changes the
/// names.
/// </summary>
/// <param name="name">The name of the service or job.</param>
/// <param name="findNameProblem">Validates a partition name.</param>
internal sealed class PartitionSourcePoller(
    string name, PartitionSourceType source, int maxNames, Func<string, string?> findNameProblem, IServiceScopeFactory scopes, TimeProvider time, ILogger log)
{
    /// <summary>Limits the threads and connections that a source can occupy by ignoring its cancellation.</summary>
    private const int MaxOpenCalls = 3;
    private const int MaxShownLength = 80;
    private static readonly TimeSpan CallTimeout = TimeSpan.FromMinutes(1);

    private readonly List<Task> _calls = [];
    private volatile string? _problem;

    /// <summary>The maximum total size of the names in UTF-8.</summary>
    public long MaxBytes { get; init; } = long.MaxValue;

    /// <summary>The problem with the latest call, or <see langword="null"/> if there was none.</summary>
    public string? Problem => _problem;

    /// <summary>Polls until the token is canceled, and then returns. Calls of this method must not overlap.</summary>
    /// <param name="apply">Receives the first result and each later result that differs from the previous one.</param>
    public async Task PollAsync(TimeSpan interval, Action<IReadOnlySet<string>> apply, CancellationToken cancellationToken)
    {
        ExponentialBackoff retry = new(TimeSpan.FromSeconds(1), interval);
        HashSet<string>? known = null;
        while (!cancellationToken.IsCancellationRequested)
        {
            HashSet<string>? names = await TryReadAsync(cancellationToken);
            if (names is not null)
                retry.Reset();
            if (names is not null && known?.SetEquals(names) != true)
            {
                int added = names.Count(one => known?.Contains(one) != true);
                PartitionLog.SourceChanged(log, name, names.Count, added, (known?.Count ?? 0) + added - names.Count);
                apply(known = names);
            }
            await Task.Delay(names is null ? retry.NextDelayWithJitter() : interval, time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        _problem = null;
    }

    /// <returns>The names, or <see langword="null"/> if the previous names stay in effect.</returns>
    private async Task<HashSet<string>?> TryReadAsync(CancellationToken cancellationToken)
    {
        _calls.RemoveAll(open => open.IsCompleted);
        if (_calls.Count >= MaxOpenCalls)
            return Fail($"has not returned from {MaxOpenCalls} canceled calls. It is called again when one of them ends.", null);
        CancellationTokenSource abandon = new();
        // A source that blocks its thread must not block the timeout.
        Task<string?[]> call = Task.Run(() => source.ReadAsync(scopes, maxNames + 1, abandon.Token), CancellationToken.None);
        await ((Task)call).WaitAsync(CallTimeout, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!call.IsCompleted)
        {
            // The result is ignored from here on, because a canceled source might return only some of its names.
            _calls.Add(AbandonAsync(call, abandon));
            return cancellationToken.IsCancellationRequested ? null : Fail($"did not return within {CallTimeout.TotalSeconds} s.", null);
        }
        abandon.Dispose();
        try
        {
            return Validate(await call);
        }
        // The source is application code, which can throw any exception.
        catch (Exception e)
        {
            return cancellationToken.IsCancellationRequested ? null : Fail($"failed with {e.GetType().Name}: {e.Message.TrimEnd('.')}.", e);
        }
    }

    /// <summary>Cancels a call and waits until it ends. Its timeout is reported, so its outcome is ignored.</summary>
    private static async Task AbandonAsync(Task call, CancellationTokenSource abandon)
    {
        using (abandon)
            await Task.WhenAll(abandon.CancelAsync(), call).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Leaves out invalid names, so that one tenant cannot block the others.</summary>
    private HashSet<string>? Validate(string?[] listed)
    {
        if (listed.Length > maxNames)
            return Fail($"returned more than the maximum of {maxNames} names.", null);
        HashSet<string> names = new(listed.Length, StringComparer.Ordinal);
        string? first = null;
        foreach (string? one in listed)
        {
            string? problem = one is null ? "The name is null." : findNameProblem(one) ?? (names.Add(one) ? null : "The name is listed more than once.");
            if (problem is not null)
                first ??= $"The first is \"{Shorten(one)}\": {problem}";
        }
        if (names.Sum(one => (long)Encoding.UTF8.GetByteCount(one)) > MaxBytes)
            return Fail($"returned more than the maximum of {MaxBytes} bytes of names.", null);
        int ignored = listed.Length - names.Count;
        Report(first is null ? null : $"returned invalid or repeated names, which are ignored ({ignored} of {listed.Length}). {first}", null);
        return names;
    }

    private HashSet<string>? Fail(string problem, Exception? fault)
    {
        Report($"{problem} The previous names stay in effect.", fault);
        return null;
    }

    private void Report(string? problem, Exception? fault)
    {
        string? previous = _problem;
        string? current = _problem = problem is null ? null : $"The partition source {source.Name} {problem}";
        // A lasting problem logs one warning, not one per call.
        if (current is not null)
            PartitionLog.SourceFailed(log, current == previous ? LogLevel.Debug : LogLevel.Warning, fault, name, current);
        else if (previous is not null)
            PartitionLog.SourceRecovered(log, name);
    }

    private static string Shorten(string? text) =>
        string.Concat((text ?? "").Take(MaxShownLength).Select(c => char.IsControl(c) || char.IsSurrogate(c) ? '?' : c));
}
