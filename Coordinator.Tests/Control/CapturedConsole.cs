using System.Text;

namespace Coordinator.Tests.Control;

/// <summary>
/// Captures the console output of the current asynchronous flow, excluding the output of concurrent tests.
/// </summary>
internal sealed class CapturedConsole : IDisposable
{
    private static readonly AsyncLocal<CapturedConsole?> Present = new();

    private readonly StringWriter _output = new();
    private readonly StringWriter _error = new();

    static CapturedConsole()
    {
        Console.SetOut(new Divided(Console.Out, heard => heard._output));
        Console.SetError(new Divided(Console.Error, heard => heard._error));
    }

    public CapturedConsole() => Present.Value = this;

    public string Output => _output.ToString();

    public string Error => _error.ToString();

    public void Dispose() => Present.Value = null;

    /// <summary>
    /// Routes console output to the capture of the current flow. The console serializes calls to this writer.
    /// </summary>
    private sealed class Divided(TextWriter console, Func<CapturedConsole, TextWriter> part) : TextWriter
    {
        public override Encoding Encoding => console.Encoding;

        private TextWriter Writer => Present.Value is { } heard ? part(heard) : console;

        public override void Write(char value) => Writer.Write(value);

        public override void Write(char[] buffer, int index, int count) => Writer.Write(buffer, index, count);

        public override void Write(string? value) => Writer.Write(value);

        public override void Flush() => Writer.Flush();
    }
}
