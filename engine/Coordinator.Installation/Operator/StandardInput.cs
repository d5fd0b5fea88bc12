namespace Coordinator.Installation.Operator;

/// <summary>
/// Reads from standard input and supports cancellation. A console read cannot be interrupted, so cancellation only
/// stops waiting for the read.
/// </summary>
internal static class StandardInput
{
    /// <summary>Reads one line, or returns <see langword="null"/> at the end of the input.</summary>
    public static Task<string?> ReadLineAsync(CancellationToken cancelled) => Task.Run(Console.ReadLine, CancellationToken.None).WaitAsync(cancelled);
}
