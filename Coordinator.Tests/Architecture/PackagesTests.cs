using System.Xml.Linq;

namespace Coordinator.Tests.Architecture;

/// <summary>Checks the requirements that every NuGet package must meet.</summary>
public sealed class PackagesTests
{
    private static readonly XDocument Versions = Load("Directory.Packages.props");

    private static readonly Dictionary<string, XDocument> Packages = Directory
        .EnumerateFiles(RepositoryRoot.Path, "Coordinator.*.csproj", new EnumerationOptions { RecurseSubdirectories = true, MaxRecursionDepth = 2 })
        .ToDictionary(file => Path.GetFileNameWithoutExtension(file), file => XDocument.Load(file))
        .Where(project => project.Value.Descendants("IsPackable").Any(one => one.Value == "true")).ToDictionary();

    public static TheoryData<string> Names => [.. Packages.Keys];

    [Theory]
    [MemberData(nameof(Names))]
    public void Package_dependencies_are_packable_projects_or_packages_with_a_minimum_version(string name)
    {
        XDocument project = Packages[name];
        Assert.All(project.Descendants("ProjectReference").Where(reference => reference.Attribute("ReferenceOutputAssembly")?.Value != "false"), reference =>
            Assert.Contains(Path.GetFileNameWithoutExtension(reference.Attribute("Include")!.Value), Packages.Keys));
        // Only Orleans has an upper bound, because a bound conflicts with applications that use a newer version.
        Assert.All(
            project.Descendants("PackageReference").Where(reference => reference.Attribute("PrivateAssets")?.Value != "all"),
            reference => Assert.Matches("^([0-9.]+|[$][(]OrleansRange[)])$", VersionOf(reference.Attribute("Include")!.Value)));
    }

    [Theory]
    [MemberData(nameof(Names))]
    public void A_package_has_a_description_and_uses_the_shared_version(string name)
    {
        XDocument project = Packages[name];
        Assert.Single(project.Descendants("Description"), text => text.Value.Length is > 50 and < 300);
        Assert.DoesNotContain(project.Descendants(), element => element.Name.LocalName.StartsWith("Version", StringComparison.Ordinal));
    }

    [Theory]
    [MemberData(nameof(Names))]
    public void A_package_does_not_reference_an_executable(string name) =>
        Assert.DoesNotContain(Packages[name].Descendants("ProjectReference"), reference =>
            Packages.TryGetValue(Path.GetFileNameWithoutExtension(reference.Attribute("Include")!.Value), out XDocument? referenced)
            && (referenced.Root!.Attribute("Sdk")!.Value == "Microsoft.NET.Sdk.Web" || referenced.Descendants("OutputType").Any()));

    [Fact]
    public void Packages_include_a_readme_symbols_and_sources()
    {
        XElement[] settings = [.. Load("Directory.Build.props").Descendants()];
        foreach (string name in new[] { "VersionPrefix", "PackageReadmeFile", "PackageTags", "IncludeSymbols", "PublishRepositoryUrl", "EmbedAllSources" })
            Assert.Single(settings, element => element.Name == name && element.Value.Length > 0);
        // Packing a project also packs the projects that it references.
        Assert.Contains(Load("Directory.Build.targets").Descendants("Target"), target =>
            target.Attribute("AfterTargets")?.Value == "Pack"
            && target.Element("MSBuild")?.Attribute("Projects")?.Value == "@(ProjectReference)");
    }

    private static string VersionOf(string package) => Versions.Descendants("PackageVersion")
        .Single(version => version.Attribute("Include")!.Value == package).Attribute("Version")!.Value;

    private static XDocument Load(string file) => XDocument.Load(Path.Combine(RepositoryRoot.Path, file));
}
