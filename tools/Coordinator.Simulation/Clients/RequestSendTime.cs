namespace Coordinator.Simulation.Clients;

/// <summary>The time at which a request was sent, on its client's clock and in real time.</summary>
internal readonly record struct RequestSendTime(long LocalUs, long RealUs);
