using System.Collections.Concurrent;
using System.Text;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.Text;

namespace Coordinator.Simulation.Bugs;

/// <summary>
/// Recompiles a project in memory with some source lines changed. The compiler arguments come from the regular build,
/// so the result differs only in those lines.
/// </summary>
internal static class ProjectCompiler
{
    private static readonly ConcurrentDictionary<string, CSharpCompilation> Unchanged = new(StringComparer.Ordinal);

    /// <summary>Compiles a project with changes.</summary>
    /// <exception cref="InvalidOperationException">
    /// The lines of a change no longer exist, or the changed code does not compile.
    /// </exception>
    public static byte[] Compile(string project, IEnumerable<SourceChange> changes)
    {
        CSharpCompilation compilation = Unchanged.GetOrAdd(project, Parse);
        foreach ((string path, string text) in Change(changes))
        {
            SyntaxTree before = compilation.SyntaxTrees.First(tree => tree.FilePath == path);
            compilation = compilation.ReplaceSyntaxTree(before, before.WithChangedText(SourceText.From(text, Encoding.UTF8)));
        }
        using var assembly = new MemoryStream();
        Diagnostic[] errors = [.. compilation.Emit(assembly).Diagnostics.Where(one => one.Severity == DiagnosticSeverity.Error)];
        return errors.Length == 0
            ? assembly.ToArray()
            : throw new InvalidOperationException($"{project} does not compile with this change:\n{string.Join<Diagnostic>('\n', errors)}");
    }

    /// <summary>Returns the contents of the changed files.</summary>
    /// <exception cref="InvalidOperationException">The lines of a change no longer exist.</exception>
    public static Dictionary<string, string> Change(IEnumerable<SourceChange> changes) => changes.GroupBy(change => change.File).ToDictionary(
        file => Path.GetFullPath(SourceLocator.Path(file.Key)),
        file => string.Join('\n', file.Aggregate(File.ReadAllLines(SourceLocator.Path(file.Key)), (lines, change) => change.ApplyTo(lines))));

    private static CSharpCompilation Parse(string project)
    {
        string folder = Path.GetFullPath(SourceLocator.Path(project));
        CSharpCommandLineArguments arguments = CSharpCommandLineParser.Default.Parse(
            SourceLocator.CompilerArguments(project), folder, sdkDirectory: null);
        IEnumerable<string> files = arguments.SourceFiles.Select(file => file.Path).Concat(SourceLocator.Generated(project));
        // Suppress warnings, because the regular build has already checked them.
        return CSharpCompilation.Create(
            arguments.CompilationName,
            files.Select(path => CSharpSyntaxTree.ParseText(
                SourceText.From(File.ReadAllText(path), Encoding.UTF8), arguments.ParseOptions, Path.GetFullPath(path, folder))),
            arguments.MetadataReferences.Select(reference => MetadataReference.CreateFromFile(reference.Reference, reference.Properties)),
            arguments.CompilationOptions.WithGeneralDiagnosticOption(ReportDiagnostic.Suppress)
                .WithSpecificDiagnosticOptions([]));
    }
}
