using System.Runtime.CompilerServices;
using Coordinator.Client.Connection;
using Coordinator.Client.Machine;
using Coordinator.Contracts;

namespace Coordinator.Client;

/// <summary>
/// A key that says that this program is there, for as long as it is: <see cref="CoordinatorConfiguration.KeepAsync"/>. It is bound to the
/// client's session, and put back when that was lost and the program lives on. Dispose it to delete the key.
/// </summary>
public sealed class KeptKey : IAsyncDisposable, IDisposable
{
    private readonly CoordinatorConfiguration _configuration;
    private readonly Func<long?> _session;
    private readonly TimeProvider _time;
    private readonly string _value;
    private readonly CancellationTokenSource _ended = new();
    private long _revision;
    private volatile bool _isGivenUp;

    /// <param name="session">The client's own, to which it binds keys; null: it has none.</param>
    internal KeptKey(CoordinatorConfiguration configuration, Func<long?> session, TimeProvider time, string key, string value, long revision)
    {
        (_configuration, _session, _time, Key, _value, _revision) = (configuration, session, time, key, value, revision);
        Kept = KeepAsync(_ended.Token);
    }

    public string Key { get; }

    /// <summary>Ends with the key's <see cref="DisposeAsync"/> or the client's end; fails if the cluster refuses for good to put the key back.</summary>
    public Task Kept { get; }

    /// <summary>Deletes the key, unless somebody else has changed it since. If that fails, it may be called again.</summary>
    public ValueTask DisposeAsync() => new(EndAsync());

    /// <inheritdoc cref="CoordinatorClient.Dispose"/>
    public void Dispose() => Blocking.Dispose(this);

    [AsyncMethodBuilder(typeof(CallerTask))]
    private async Task EndAsync()
    {
        if (_isGivenUp)
            return;
        await _ended.CancelAsync().ConfigureAwait(false);
        await Kept.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        try
        {
            bool isOver;
            do
                isOver = await TryDeleteAsync().ConfigureAwait(false) || !await FindOwnAsync(CancellationToken.None).ConfigureAwait(false);
            while (!isOver);
        }
        catch (ObjectDisposedException)
        {
            // It has ended with the client.
        }
        _isGivenUp = true;
    }

    /// <returns>False: it is not as it was put last.</returns>
    private async Task<bool> TryDeleteAsync()
    {
        try
        {
            await _configuration.DeleteAsync(Key, new DeleteOptions { ExpectedRevision = Volatile.Read(ref _revision) }).ConfigureAwait(false);
            return true;
        }
        catch (ConditionFailedException)
        {
            return false;
        }
    }

    /// <summary>A put that was never answered may have been done: then the key is this one's, at a revision that it has not heard of.</summary>
    /// <returns>False: there is none, or it is somebody else's.</returns>
    private async Task<bool> FindOwnAsync(CancellationToken cancellationToken)
    {
        ConfigEntry? found = await _configuration.GetAsync(Key, cancellationToken: cancellationToken).ConfigureAwait(false);
        if (found?.SessionId is not { } session || session != _session() || found.GetString() != _value)
            return false;
        Volatile.Write(ref _revision, found.ModifyRevision);
        return true;
    }

    private async Task KeepAsync(CancellationToken ended)
    {
        // None of this is for whoever has asked for the key.
        await Task.Yield();
        ExponentialBackoff backoff = new(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(30));
        while (true)
        {
            try
            {
                bool hasBegun = false;
                await foreach (ConfigUpdate update in _configuration.WatchAsync(Key, new WatchOptions { ReportProgress = true }, ended).ConfigureAwait(false))
                {
                    // What was before the watch has begun it doesn't tell.
                    if (!hasBegun || update.Changes.Any(change => change.Kind == ConfigChangeKind.Deleted))
                        await PutBackAsync(ended).ConfigureAwait(false);
                    hasBegun = true;
                    backoff.Reset();
                }
            }
            catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException)
            {
                return;
            }
            catch (Exception e) when (e is TimeoutException || (e is CoordinatorException refused && !ErrorRules.IsForGood(refused.Code)))
            {
                await Task.Delay(backoff.NextDelay(), _time, ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task PutBackAsync(CancellationToken ended)
    {
        try
        {
            ConfigRevision put = await _configuration
                .PutAsync(Key, _value, new PutOptions { BindToSession = true, MustNotExist = true }, ended).ConfigureAwait(false);
            Volatile.Write(ref _revision, put.Revision);
        }
        // It is still there, or somebody else's. Should that one delete it, it is put back.
        catch (ConditionFailedException)
        {
            await FindOwnAsync(ended).ConfigureAwait(false);
        }
    }
}
