using System.Collections.Concurrent;
using Coordinator.Client.Connection;
using Coordinator.Contracts;
using Coordinator.Contracts.Framing;
using Coordinator.Grains;
using Orleans.Runtime;

namespace Coordinator.Server.Instances.Streams;

/// <summary>
/// Probes a primary instance that responds late to Orleans, by committing entries through a stream. Each probe proves
/// to both instances that the other one is alive, so that neither votes to declare the other dead.
/// </summary>
/// <remarks>
/// Invariant: a proof expires by the time the probes of Orleans or of <see cref="PrimaryMonitor"/> have failed, so it
/// does not delay the replacement of a primary instance that is paused or killed.
/// </remarks>
/// <param name="monitorInterval">The interval of <see cref="PrimaryMonitor"/>, or null if it does not run.</param>
internal sealed class BusyInstances(PrimaryRoute route, TimeSpan? monitorInterval, TimeProvider time, ILogger log) : IBusySilos
{
    /// <summary>
    /// How long a primary instance is probed. It is replaced afterward, because it does not serve grain calls.
    /// </summary>
    public static readonly TimeSpan MaxBusy = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan MaxProbeInterval = TimeSpan.FromMilliseconds(500);

    private readonly TimeSpan _probeInterval = monitorInterval < MaxProbeInterval ? monitorInterval.Value : MaxProbeInterval;
    private readonly ConcurrentDictionary<SiloAddress, (long At, TimeSpan Validity)> _proofs = [];
    private readonly Lock _gate = new();
    private (SiloAddress Silo, long Since)? _late;
    private bool _isProbing;

    public bool OnPolled(SiloAddress silo, bool isInTime)
    {
        // An instance that cannot use a stream would lose its sessions while a starved primary instance is kept.
        bool isPrimary = !isInTime && silo.Equals(route.Primary) && !route.HasIncompatibleInstance;
        lock (_gate)
        {
            if (isInTime && silo.Equals(_late?.Silo))
                _late = null;
            else if (isPrimary && !silo.Equals(_late?.Silo))
                _late = (silo, time.GetTimestamp());
            if (!isPrimary || !MustProbe(silo))
                return false;
            if (!_isProbing)
                new Thread(() => Run(silo)) { IsBackground = true, Name = "Coordinator stream, probing" }.UnsafeStart();
            return _isProbing = true;
        }
    }

    /// <summary>Records a probe from another instance, whose session TTL and probe interval can differ.</summary>
    public void OnProbeReceived(SiloAddress prober) => AddProof(prober, MaxProbeInterval);

    /// <summary>Records that the primary instance has committed a probe of this instance.</summary>
    public void OnProbeCommitted(SiloAddress primary) => AddProof(primary, _probeInterval);

    public void Forget(SiloAddress silo) => _proofs.TryRemove(silo, out _);

    public bool IsAlive(SiloAddress silo) =>
        _proofs.TryGetValue(silo, out (long At, TimeSpan Validity) proof) && time.GetElapsedTime(proof.At) < proof.Validity;

    /// <inheritdoc cref="ObservedMembershipTable.IsSpared"/>
    public bool Spare(SiloAddress silo)
    {
        if (!IsAlive(silo))
            return false;
        InstanceLog.BusyInstanceSpared(log, silo.Endpoint.ToString());
        return true;
    }

    private void AddProof(SiloAddress silo, TimeSpan interval)
    {
        foreach (SiloAddress expired in _proofs.Keys.Where(known => !IsAlive(known)))
            Forget(expired);
        _proofs[silo] = (time.GetTimestamp(), (MissedProbes.Limit + 1) * interval);
    }

    private bool MustProbe(SiloAddress silo)
    {
        lock (_gate)
            return _late is { } late && late.Silo.Equals(silo) && time.GetElapsedTime(late.Since) < MaxBusy;
    }

    private void Run(SiloAddress primary)
    {
        try
        {
            Probe(primary);
        }
        // A failed probe only leaves the decision to Orleans.
        catch (Exception e)
        {
            InstanceLog.ProbeFailed(log, e.Message);
        }
        lock (_gate)
            _isProbing = false;
    }

    private void Probe(SiloAddress primary)
    {
        using CancellationTokenSource limit = new(MaxBusy, time);
        using IMessageSocket stream = route.OpenProbe(primary, limit.Token);
        using CancellationTokenRegistration registration = limit.Token.Register(stream.Abort);
        byte[] message = new byte[IMessageSocket.HeaderRoom + Limits.MessageBytesMax];
        OutgoingFrames outgoing = new();
        FrameDecoder<ServerFrame> decoder = FrameDecoder.ForClient();
        outgoing.Add(new ClientFrame { Hello = new Hello { ProtocolVersion = Limits.ProtocolVersion, ClientName = "probe" } });
        while (MustProbe(primary))
        {
            // Ending a session that cannot exist changes nothing, but is committed like any other command.
            outgoing.Add(new ClientFrame { CorrelationId = 1, Command = new Command { SessionId = long.MaxValue, EndSession = new EndSession() } });
            stream.Send(message.AsMemory(0, IMessageSocket.HeaderRoom + outgoing.WriteMessage(message.AsSpan(IMessageSocket.HeaderRoom))));
            List<ServerFrame> frames = [];
            while (frames is [] or [{ Welcome: not null }])
            {
                int length = stream.Receive(message, out string end);
                if ((length < 0 ? end : decoder.Decode(message.AsSpan(0, length), frames)?.Message) is { } problem)
                    throw new IOException(problem);
            }
            if (frames[^1].Command?.Result?.Error != ErrorCode.SessionNotFound)
                throw new IOException($"The primary instance responded with {frames[^1]}.");
            OnProbeCommitted(primary);
            Thread.Sleep(_probeInterval);
        }
    }
}
