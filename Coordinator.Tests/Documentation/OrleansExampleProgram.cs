using System.Diagnostics;
using System.Reflection;
using System.Text;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.Emit;

namespace Coordinator.Tests.Documentation;

/// <summary>
/// Compiles a program with Orleans' source generator, and runs it in its own process. The process does not load the
/// test assembly, whose grains have the same names as those of the examples.
/// </summary>
internal sealed class OrleansExampleProgram : IAsyncDisposable
{
    private static readonly string Runtimes = Path.Combine(AppContext.BaseDirectory, "runtimes");

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("example-");
    private readonly StringBuilder _output = new();
    private Process? _process;

    public string Output
    {
        get
        {
            lock (_output)
                return _output.ToString();
        }
    }

    public void Start(string source, IEnumerable<string> packages, params string[] arguments)
    {
        string program = Path.Combine(_folder.FullName, "Example.dll");
        Compile(source, packages, program);
        string tests = typeof(OrleansExampleProgram).Assembly.Location;
        foreach (string library in Directory.GetFiles(AppContext.BaseDirectory, "*.dll").Except([tests]).Append(Runtimes))
            File.CreateSymbolicLink(Path.Combine(_folder.FullName, Path.GetFileName(library)), library);
        string dependencies = File.ReadAllText(Path.ChangeExtension(tests, "deps.json"));
        File.WriteAllText(Path.ChangeExtension(program, "deps.json"), dependencies.Replace("Coordinator.Tests", "Example", StringComparison.Ordinal));

        _process = Process.Start(
            new ProcessStartInfo("dotnet", ["exec", "--runtimeconfig", Path.ChangeExtension(tests, "runtimeconfig.json"), program, .. arguments])
            {
                WorkingDirectory = _folder.FullName,
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            })!;
        _process.OutputDataReceived += Append;
        _process.ErrorDataReceived += Append;
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    public async Task WaitForOutputAsync(string text)
    {
        await UntilAsync(() => Output.Contains(text, StringComparison.Ordinal) || _process!.HasExited, () => $"The program prints {text}.\n{Output}");
        if (_process!.HasExited)
            await _process.WaitForExitAsync();
        Assert.True(Output.Contains(text, StringComparison.Ordinal), $"The program exited without printing {text}.\n{Output}");
    }

    /// <summary>Lets a program continue that waits for a line of input.</summary>
    public Task ContinueAsync() => _process!.StandardInput.WriteLineAsync();

    public async ValueTask DisposeAsync()
    {
        if (_process is not null)
        {
            _process.Kill();
            await _process.WaitForExitAsync();
            _process.Dispose();
        }
        _folder.Delete(recursive: true);
    }

    private static void Compile(string source, IEnumerable<string> packages, string path)
    {
        IIncrementalGenerator[] generators =
        [
            .. Assembly.LoadFrom(Path.Combine(AppContext.BaseDirectory, "generators", "Orleans.CodeGenerator.dll")).GetExportedTypes()
                .Where(type => type.IsDefined(typeof(GeneratorAttribute))).Select(Activator.CreateInstance).Cast<IIncrementalGenerator>(),
        ];
        CSharpGeneratorDriver.Create(generators).RunGeneratorsAndUpdateCompilation(
            CSharpExamplesTests.Empty.AddReferences(PackageReferences.Of(packages)).AddSyntaxTrees(CSharpSyntaxTree.ParseText(source)),
            out Compilation generated, out _);

        EmitResult result = generated.Emit(path);
        Assert.True(result.Success, string.Join('\n', result.Diagnostics.Where(problem => problem.Severity == DiagnosticSeverity.Error)));
    }

    private void Append(object sender, DataReceivedEventArgs line)
    {
        lock (_output)
            _output.AppendLine(line.Data);
    }
}
