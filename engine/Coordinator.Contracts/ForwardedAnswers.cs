namespace Coordinator.Contracts;

/// <summary>Answers to what another silo was asked for.</summary>
public static class ForwardedAnswers
{
    /// <summary>The last one, instead of what was asked for.</summary>
    public static ForwardedAnswer Failed(ErrorCode code, string message) =>
        new() { Failure = new Failure { Code = code, Message = message }, Last = true };
}
