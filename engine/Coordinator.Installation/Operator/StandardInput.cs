namespace Coordinator.Installation.Operator;

/// <summary>The standard input. A read of it can't be cancelled, so it is left behind when the program is to stop.</summary>
internal static class StandardInput
{
    /// <summary>All of it, byte by byte.</summary>
    public static Task<byte[]> ReadAsync(CancellationToken cancelled) => Task.Run(
        () =>
        {
            using Stream input = Console.OpenStandardInput();
            using MemoryStream read = new();
            input.CopyTo(read);
            return read.ToArray();
        },
        CancellationToken.None).WaitAsync(cancelled);

    /// <summary>Null: there is none any more.</summary>
    public static Task<string?> ReadLineAsync(CancellationToken cancelled) => Task.Run(Console.ReadLine, CancellationToken.None).WaitAsync(cancelled);
}
