using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using Coordinator.Tests.Architecture;
using Microsoft.CodeAnalysis;

namespace Coordinator.Tests.Documentation;

/// <summary>
/// Computes the assemblies that an application compiles against if it references some packages. The project files
/// define the dependencies of Coordinator's packages, and the tests' dependency manifest those of all other packages.
/// </summary>
internal static partial class PackageReferences
{
    private static readonly Dictionary<string, XDocument> Projects = RepositoryRoot.Projects
        .ToDictionary(folder => Path.GetFileName(folder), folder => XDocument.Load(Directory.GetFiles(folder, "*.csproj").Single()));

    private static readonly Dictionary<string, JsonNode> Libraries = JsonNode
        .Parse(File.ReadAllText(Path.Combine(AppContext.BaseDirectory, "Coordinator.Tests.deps.json")))!["targets"]!.AsObject().Last().Value!.AsObject()
        .ToDictionary(library => library.Key.Split('/')[0], library => library.Value!);

    private static readonly PortableExecutableReference[] Assemblies =
        [.. ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!).Split(Path.PathSeparator).Select(file => MetadataReference.CreateFromFile(file))];

    /// <summary>Returns the libraries that a page names in code font, its title or a dotnet add command.</summary>
    public static IEnumerable<string> NamedIn(string page) => Name().Matches(page).Select(match => match.Groups["name"].Value)
        .Where(name => Projects.TryGetValue(name, out XDocument? project)
            ? project.Root!.Attribute("Sdk")!.Value == "Microsoft.NET.Sdk" && !project.Descendants("OutputType").Any()
            : Libraries.ContainsKey(name));

    /// <summary>Returns the assemblies of the packages, their compile-time dependencies and ASP.NET Core.</summary>
    public static IEnumerable<MetadataReference> Of(IEnumerable<string> packages)
    {
        HashSet<string> closure = [];
        for (Stack<string> pending = new(packages); pending.TryPop(out string? package);)
        {
            foreach (string dependency in closure.Add(package) ? DependenciesOf(package) : [])
                pending.Push(dependency);
        }
        string[] frameworks = [.. new[] { typeof(object), typeof(Microsoft.AspNetCore.Builder.WebApplication) }.Select(type => type.Assembly.Location)];
        HashSet<string?> files =
        [
            .. closure.SelectMany(package => KeysOf(package, "runtime")).Select(Path.GetFileName),
            .. frameworks.SelectMany(file => Directory.GetFiles(Path.GetDirectoryName(file)!)).Select(Path.GetFileName),
        ];
        return Assemblies.Where(assembly => files.Contains(Path.GetFileName(assembly.FilePath)));
    }

    private static IEnumerable<string> DependenciesOf(string package) => !Projects.TryGetValue(package, out XDocument? project)
        ? KeysOf(package, "dependencies")
        : project.Descendants("ProjectReference").Concat(project.Descendants("PackageReference"))
            .Where(item => !HiddenAssets().IsMatch(item.Attribute("PrivateAssets")?.Value ?? "") && item.Attribute("ReferenceOutputAssembly") is null)
            .Select(item => Path.GetFileName(item.Attribute("Include")!.Value).Replace(".csproj", "", StringComparison.Ordinal));

    private static IEnumerable<string> KeysOf(string package, string list) =>
        Libraries.GetValueOrDefault(package)?[list]?.AsObject().Select(item => item.Key) ?? [];

    [GeneratedRegex(@"`(?<name>[\w.]+)`|^# (?<name>[\w.]+)$|dotnet add .*(package |reference .*/)(?<name>[\w.]+)", RegexOptions.Multiline)]
    private static partial Regex Name();

    [GeneratedRegex("all|compile|PrivateOrleansAssets", RegexOptions.IgnoreCase)]
    private static partial Regex HiddenAssets();
}
