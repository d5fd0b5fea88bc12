using System.ComponentModel;
using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>The result of one entry's command.</summary>
/// <param name="Result">The result. The instance is shared between calls and must not be modified.</param>
/// <param name="WaitIndex">
/// The log index of the waiting acquire if the outcome is <see cref="Outcome.Queued"/>, and otherwise 0. A retried
/// acquire keeps its place in the queue, so this is the index of the first attempt. The wait ends with this value as
/// its <see cref="WaitEnded.EntryIndex"/>.
/// </param>
/// <param name="Message">A readable message if the result is an error, and otherwise <see langword="null"/>.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct ApplyResult(CommandResult Result, long WaitIndex, string? Message = null);
