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
/// Invariant: a proof expires sooner than Orleans' probes can fail, so it never delays the replacement of a healthy
/// primary instance that is paused or killed.
/// </remarks>
internal sealed class BusyInstances(PrimaryRoute route, TimeProvider time, ILogger log) : IBusySilos
{
    public static readonly TimeSpan ProofValidity = TimeSpan.FromSeconds(2);

    /// <summary>
    /// How long a primary instance is probed. It is replaced afterward, because it does not serve grain calls.
    /// </summary>
    public static readonly TimeSpan MaxBusy = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(500);

    private readonly ConcurrentDictionary<SiloAddress, long> _provedAt = [];
    private readonly Lock _gate = new();
    private (SiloAddress Silo, long Since)? _late;
    private bool _isProbing;

    public bool OnPolled(SiloAddress silo, bool isInTime)
    {
        bool isPrimary = !isInTime && silo.Equals(route.Primary);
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

    /// <summary>Records a proof that the silo is alive.</summary>
    public void OnAlive(SiloAddress silo)
    {
        foreach (SiloAddress expired in _provedAt.Keys.Where(known => !IsAlive(known)))
            Forget(expired);
        _provedAt[silo] = time.GetTimestamp();
    }

    public void Forget(SiloAddress silo) => _provedAt.TryRemove(silo, out _);

    public bool IsAlive(SiloAddress silo) => _provedAt.TryGetValue(silo, out long provedAt) && time.GetElapsedTime(provedAt) < ProofValidity;

    /// <inheritdoc cref="ObservedMembershipTable.IsSpared"/>
    public bool Spare(SiloAddress silo)
    {
        if (!IsAlive(silo))
            return false;
        InstanceLog.BusyInstanceSpared(log, silo.Endpoint.ToString());
        return true;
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
            OnAlive(primary);
            Thread.Sleep(ProbeInterval);
        }
    }
}
