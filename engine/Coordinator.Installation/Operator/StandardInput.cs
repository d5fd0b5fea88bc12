namespace Coordinator.Installation.Operator;

/// <summary>
/// Reads from standard input and supports cancellation. A console read cannot be interrupted, so cancellation only
/// stops waiting for the read.
/// </summary>
internal static class StandardInput
{
    /// <summary>Reads all input as raw bytes.</summary>
    public static Task<byte[]> ReadAsync(CancellationToken cancelled) => Task.Run(
        () =>
        {
            using Stream input = Console.OpenStandardInput();
            using MemoryStream read = new();
            input.CopyTo(read);
            return read.ToArray();
        },
        CancellationToken.None).WaitAsync(cancelled);

    /// <summary>Reads one line, or returns <see langword="null"/> at the end of the input.</summary>
    public static Task<string?> ReadLineAsync(CancellationToken cancelled) => Task.Run(Console.ReadLine, CancellationToken.None).WaitAsync(cancelled);
}
