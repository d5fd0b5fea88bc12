using System.Reflection;
using System.Runtime;
using System.Runtime.CompilerServices;
using Coordinator.Client.Connection;
using Coordinator.Client.Connection.Loop;
using Coordinator.Client.Connection.Transports;
using Coordinator.Client.Machine.Grants;
using Coordinator.Grains;
using Coordinator.Peers.Gateway;
using Coordinator.Peers.Loop;
using Coordinator.Peers.Storage.Log;
using Coordinator.Peers.Storage.Rollbacks.Markers;
using Coordinator.Peers.Storage.Rows;
using Coordinator.Server.Instances.ThroughDatabase;
using Coordinator.Server.Instances.WarmUp;

namespace Coordinator.Tests.Integrations.InApplication;

public sealed class FailoverJitWarmUpTests
{
    /// <summary>
    /// The rehearsal throws if a step fails. The precompiler does not follow virtual calls, so a new interface on the
    /// takeover path would hide the code behind it.
    /// </summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Trait("Category", "Slow")]
    public void The_warm_up_rehearses_a_takeover_and_reaches_activation_loading_and_writing(bool isDirect)
    {
        IReadOnlySet<MethodBase> compiled = FailoverJitWarmUp.Run(canContinue: () => true, () => isDirect);

        Assert.Equal(!isDirect, compiled.Any(method => method.DeclaringType == typeof(PrimaryInstancePeers)));
        Assert.All(
            [
                typeof(PeerActivationStore), typeof(PeerLoader), typeof(StoredRaftLogReader), typeof(DurabilityMarkerStatements), typeof(DurabilityMarkerFile),
                typeof(PeerLoop), typeof(PeerStorageWorker), typeof(FastLogAppendStatements), typeof(PeerEpochReader), typeof(GrantWaiter),
            ],
            type => Assert.Contains(compiled, method => method.DeclaringType == type));
        Assert.Contains(compiled, method => method.DeclaringType!.Name.StartsWith("AsyncStateMachineBox", StringComparison.Ordinal));
        Assert.DoesNotContain(compiled, method => method.Name.Contains("Profiler", StringComparison.Ordinal));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void The_warm_up_of_the_first_request_reaches_the_state_machine_and_the_connection()
    {
        IReadOnlySet<MethodBase> compiled = FirstRequestJitWarmUp.CompileClient(canContinue: () => true);

        Assert.All(
            [typeof(AcquireRequestExecutor), typeof(ConnectionSocketPump), typeof(GrantManager), typeof(LostTokenMonitor)],
            type => Assert.Contains(compiled, method => method.DeclaringType == type));
    }

    [Fact]
    public void A_precompiled_method_is_not_run_and_its_first_call_compiles_nothing()
    {
        new JitPrecompiler(type => type == typeof(Sample), canContinue: () => true).Compile(typeof(Sample), nameof(Sample.Run));
        Assert.Equal(0, Sample.Calls);

        long before = JitInfo.GetCompiledMethodCount(currentThread: true);
        Sample.Run(2);
        long compiled = JitInfo.GetCompiledMethodCount(currentThread: true) - before;

        Assert.Equal((1, 0), (Sample.Calls, compiled));
    }

    [Fact]
    public void The_precompiler_stops_between_two_methods()
    {
        int steps = 0;
        JitPrecompiler compiler = new(isFollowed: _ => true, canContinue: () => ++steps <= 1);

        compiler.Compile(typeof(RaftPeerGrain), nameof(RaftPeerGrain.OnActivateAsync));

        Assert.Equal(2, steps);
        Assert.DoesNotContain(compiler.Found, method => method.DeclaringType == typeof(PeerLoader));
    }

    private static class Sample
    {
        public static int Calls { get; private set; }

        [MethodImpl(MethodImplOptions.NoInlining)]
        public static void Run(int kind)
        {
            // The reader must skip a jump table and an eight-byte operand to find the call.
            double weight = kind switch { 0 => 0.1, 1 => 0.2, 2 => 0.3, 3 => 0.4, _ => 0 };
            Count(weight);
        }

        [MethodImpl(MethodImplOptions.NoInlining)]
        private static void Count<T>(T weight) => Calls += weight is null ? 0 : 1;
    }
}
