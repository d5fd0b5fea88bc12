using Coordinator.GrainApi;
using Orleans;

namespace Coordinator.Tests.Orleans;

/// <summary>A call filter with which one asynchronous flow delays or loses its calls to the API grains.</summary>
internal sealed class GrainCallFaults : IOutgoingGrainCallFilter
{
    private static readonly AsyncLocal<Func<IOutgoingGrainCallContext, Task>?> Current = new();

    /// <summary>Passes all calls of an operation through a filter, including those after its completion.</summary>
    public static async Task<T> InjectAsync<T>(Func<IOutgoingGrainCallContext, Task> filter, Func<Task<T>> operation)
    {
        Current.Value = filter;
        return await operation();
    }

    public Task Invoke(IOutgoingGrainCallContext context) =>
        context.Grain is ILockGrain or ILeaseGrain or IConfigurationGrain && Current.Value is { } filter ? filter(context) : context.Invoke();
}
