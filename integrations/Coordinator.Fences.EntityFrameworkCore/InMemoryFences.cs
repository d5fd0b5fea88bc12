using Coordinator.Client;
using Coordinator.Fences.Npgsql;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Coordinator.Fences.EntityFrameworkCore;

/// <summary>Compares fencing tokens in memory, so that tests can run fenced work on SQLite.</summary>
/// <remarks>
/// Create one object for each test database, and pass it to <c>UseInMemoryFences</c> in every host. The comparison is
/// not atomic with the write and covers only one process, so do not use it in production. This class is thread-safe.
/// </remarks>
public sealed class InMemoryFences
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, long> _floors = [];

    internal static InMemoryFences? Of(DbContext context) => FenceExtensions.InterceptorsOf(context).OfType<Registration>().LastOrDefault()?.Fences;

    internal void Assert(HoldingHandle handle)
    {
        FenceAssertion assertion = FenceAssertion.Of(handle);
        lock (_gate)
        {
            foreach (string resource in assertion.Resources)
            {
                long floor = _floors[resource] = Math.Max(_floors.GetValueOrDefault(resource), assertion.Floor);
                if (assertion.Token < floor)
                    throw new FenceRefusedException($"Token {assertion.Token} of \"{resource}\" was rejected, because token {floor} has already written.");
            }
        }
    }

    /// <summary>Carries the fences in the options of a context.</summary>
    internal sealed record Registration(InMemoryFences Fences) : IInterceptor;
}
