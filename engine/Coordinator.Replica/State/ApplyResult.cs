using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>The result of applying the command in one log entry.</summary>
/// <param name="Result">The result. The instance is shared between calls and must not be modified.</param>
/// <param name="WaitIndex">
/// If the outcome is <see cref="Outcome.Queued"/>, the log index that identifies the waiting acquire request.
/// Otherwise, 0. A retried request keeps its place in the queue, so this is the index of the first attempt. When the
/// wait ends, <see cref="WaitEnded.EntryIndex"/> has the same value.
/// </param>
/// <param name="Message">A readable message if the result is an error, and otherwise <see langword="null"/>.</param>
internal readonly record struct ApplyResult(CommandResult Result, long WaitIndex, string? Message = null);
