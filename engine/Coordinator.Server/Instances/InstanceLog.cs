namespace Coordinator.InApplication;

/// <summary>Every message of an instance. Invariant: an event id keeps its meaning; 4500 to 4549 are theirs.</summary>
internal static partial class InstanceLog
{
    public const string Category = "Coordinator";

    [LoggerMessage(4500, LogLevel.Information, "This instance takes part at {Address}: locks and settings are served")]
    public static partial void TakesPart(ILogger log, string address);

    [LoggerMessage(4502, LogLevel.Warning, "Locks and settings are not served yet, and the application's start has waited {Time} for that: it goes on without")]
    public static partial void IsNotReady(ILogger log, TimeSpan time);

    [LoggerMessage(4503, LogLevel.Warning,
        "This instance, at {Own}, has not reached the one at {Address} for a minute, which lives: allow TCP connections from here to its port {Port}, or say there where it is reached (the options Address and Port of AddCoordinator). Where instances can't call each other, set the option Connections to ThroughDatabase in all of them: docs/in-application.md. Until then this instance may serve no locks and settings")]
    public static partial void DoesNotReach(ILogger log, string own, string address, int port);

    [LoggerMessage(4501, LogLevel.Warning, "Locks and settings are not served in this instance now, and it tries again: {Why}")]
    public static partial void TakesNoPart(ILogger log, string why);

    [LoggerMessage(4504, LogLevel.Information, "Locks and settings are served in this instance again")]
    public static partial void ServesAgain(ILogger log);

    [LoggerMessage(4505, LogLevel.Warning,
        "This instance stops, and doesn't wait for its database, which is away: what it held is free when its session has expired. {Why}")]
    public static partial void StopsWithoutDatabase(ILogger log, string why);

    [LoggerMessage(4507, LogLevel.Information, "This instance takes part through the database, and serves locks and settings")]
    public static partial void TakesPartThroughDatabase(ILogger log);

    [LoggerMessage(4506, LogLevel.Information, "This instance still stops: it waits until what it held is given back, and the others know that it goes")]
    public static partial void StillStops(ILogger log);
}
