using Coordinator.Client;
using Coordinator.Simulation.Linearizability;

namespace Coordinator.Benchmarks.Matrix.Load;

/// <summary>
/// Writes, reads and deletes configuration keys through the client, and records the operations for a linearizability
/// check.
/// </summary>
internal sealed class RecordingConfigClient(CoordinatorConfiguration configuration, OperationRecorder<ConfigOperationInput, ConfigOperationOutput> recorder)
{
    public Task PutAsync(int caller, string key, string value) => RecordAsync(caller, new ConfigOperationInput.Put(key, value), async () =>
    {
        ConfigRevision stored = await configuration.PutAsync(key, value, cancellationToken: CancellationToken.None);
        return new ConfigOperationOutput.Stored(stored.Version, stored.Revision);
    });

    public Task GetAsync(int caller, string key) => RecordAsync(caller, new ConfigOperationInput.Get(key), async () =>
        await configuration.GetAsync(key) is { } entry
            ? new ConfigOperationOutput.Found(entry.GetString(), entry.Version, entry.ModifyRevision)
            : new ConfigOperationOutput.NotFound());

    /// <summary>
    /// Deletes a key and records the operation. The record has no revision, because the client does not return one.
    /// </summary>
    public Task DeleteAsync(int caller, string key) => RecordAsync(caller, new ConfigOperationInput.Delete(key), async () =>
        await configuration.DeleteAsync(key) ? new ConfigOperationOutput.Deleted(null) : new ConfigOperationOutput.NotFound());

    private async Task RecordAsync(int caller, ConfigOperationInput input, Func<Task<ConfigOperationOutput>> call)
    {
        int operation = recorder.Invoke(caller, input);
        try
        {
            recorder.Return(operation, await call());
        }
        catch (CoordinatorOutcomeUnknownException)
        {
            recorder.GiveUp(operation);
        }
        // A timeout guarantees that nothing was changed.
        catch (CoordinatorTimeoutException)
        {
            recorder.HadNoEffect(operation);
        }
    }
}
