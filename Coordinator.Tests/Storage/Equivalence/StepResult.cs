using Coordinator.Replica.Storage;

namespace Coordinator.Tests.Storage.Equivalence;

/// <summary>
/// The result of a script step. The text must be the same for the simulated database and PostgreSQL. The other
/// properties are used to generate later steps.
/// </summary>
internal sealed record StepResult(string Text)
{
    public static readonly StepResult Done = new("done");

    public IReadOnlyList<WriteOutcome> Outcomes { get; init; } = [];

    public LoadedPeer? Loaded { get; init; }

    public static StepResult Of(IReadOnlyList<WriteOutcome> outcomes) =>
        new(string.Join(", ", outcomes)) { Outcomes = outcomes };

    public StepResult And(StepResult other) => new($"{Text}, {other.Text}")
    {
        Outcomes = [.. Outcomes, .. other.Outcomes],
        Loaded = Loaded ?? other.Loaded,
    };
}

/// <summary>
/// A storage implementation that runs test scripts. It is either the simulated database or PostgreSQL accessed through
/// the product's storage code.
/// </summary>
internal interface IScriptedStorage
{
    Task<StepResult> RunAsync(ScriptStep step);

    /// <summary>Returns all stored data of the script's peers, one line per row, in a fixed order.</summary>
    Task<IReadOnlyList<string>> ReadAllAsync();
}
