using System.Reflection;
using System.Runtime.CompilerServices;
using Coordinator.Client;
using Coordinator.Client.Orleans;
using Coordinator.Configuration;
using Coordinator.DistributedLock;
using Coordinator.Fences.EntityFrameworkCore;
using Coordinator.Fences.Npgsql;
using Coordinator.Hosting;
using Coordinator.Providers.Orleans;
using Coordinator.Testing;
using Coordinator.Tests.Architecture;

namespace Coordinator.Tests.Client;

/// <summary>
/// Compares the public API of each client package with a text file next to this test. An API change affects users'
/// code, so it must be visible in review.
/// </summary>
public sealed class PublicSurfaceTests
{
    [Theory]
    [InlineData(typeof(CoordinatorClient), "PublicSurface.txt")]
    [InlineData(typeof(CoordinatorGrainExtensions), "PublicSurface.Orleans.txt")]
    [InlineData(typeof(CoordinatorServiceCollectionExtensions), "PublicSurface.Hosting.txt")]
    [InlineData(typeof(CoordinatorConfigurationBuilderExtensions), "PublicSurface.Configuration.txt")]
    [InlineData(typeof(CoordinatorProviderExtensions), "PublicSurface.Providers.Orleans.txt")]
    [InlineData(typeof(NpgsqlFences), "PublicSurface.Fences.txt")]
    [InlineData(typeof(FenceScope), "PublicSurface.Fences.EntityFramework.txt")]
    [InlineData(typeof(CoordinatorDistributedSynchronizationProvider), "PublicSurface.DistributedLock.txt")]
    [InlineData(typeof(TestCluster), "PublicSurface.Testing.txt")]
    public void The_public_API_matches_the_recorded_listing(Type ofAssembly, string file)
    {
        string path = System.IO.Path.Combine(RepositoryRoot.Path, "Coordinator.Tests", "Client", file);
        string actual = Describe(ofAssembly.Assembly);

        string expected = File.ReadAllText(path).ReplaceLineEndings("\n");

        Assert.True(expected == actual, $"{path} does not match the public API. The current API is:\n{actual}");
    }

    private static string Describe(Assembly assembly)
    {
        var lines = new List<string>();
        foreach (Type type in assembly.GetExportedTypes()
            .Where(type => type.Namespace is { } space && space.StartsWith("Coordinator.", StringComparison.Ordinal))
            .OrderBy(type => type.FullName, StringComparer.Ordinal))
        {
            lines.Add($"{Kind(type)} {Name(type)}{Base(type)}");
            const BindingFlags Declared = BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance
                | BindingFlags.Static | BindingFlags.DeclaredOnly;
            lines.AddRange(type.GetMembers(Declared)
                .Where(member => !member.IsDefined(typeof(CompilerGeneratedAttribute)))
                .Select(Describe)
                .OfType<string>()
                .Order(StringComparer.Ordinal)
                .Select(member => "    " + member));
        }
        return string.Join('\n', lines) + "\n";
    }

    /// <summary>Describes a member, or returns <see langword="null"/> if it is not part of the public API.</summary>
    private static string? Describe(MemberInfo member) => member switch
    {
        ConstructorInfo constructor when IsVisible(constructor) => $"{Access(constructor)}new({Parameters(constructor)})",
        MethodInfo { IsSpecialName: false } method when IsVisible(method) && !method.Name.Contains('<', StringComparison.Ordinal) =>
            $"{Access(method)}{Name(method.ReturnType)} {method.Name}({Parameters(method)})",
        PropertyInfo property when property.GetMethod is { } get && IsVisible(get) =>
            $"{Access(get)}{Name(property.PropertyType)} {property.Name}{(property.SetMethod is { } set && IsVisible(set) ? " { get; set; }" : " { get; }")}",
        EventInfo { AddMethod: { } add } happening when IsVisible(add) => $"event {Name(happening.EventHandlerType!)} {happening.Name}",
        FieldInfo { IsPublic: true, IsSpecialName: false } field => $"{Name(field.FieldType)} {field.Name}",
        _ => null,
    };

    private static bool IsVisible(MethodBase method) => method.IsPublic || method.IsFamily || method.IsFamilyOrAssembly;

    private static string Access(MethodBase method) =>
        (method.IsPublic ? "" : "protected ") + (method.IsStatic ? "static " : "") + (method is { IsVirtual: true, IsFinal: false } ? "virtual " : "");

    private static string Parameters(MethodBase method) => string.Join(", ", method.GetParameters().Select(parameter =>
        $"{Name(parameter.ParameterType)} {parameter.Name}{(parameter.HasDefaultValue ? " = " + (parameter.DefaultValue ?? "default") : "")}"));

    private static string Kind(Type type) =>
        type.IsEnum ? "enum" : type.IsInterface ? "interface" : type.IsValueType ? "struct"
        : type is { IsAbstract: true, IsSealed: true } ? "static class" : type.IsSealed ? "sealed class" : "class";

    private static string Base(Type type) =>
        type is { IsClass: true, BaseType: { } parent } && parent != typeof(object) ? $" : {Name(parent)}" : "";

    private static string Name(Type type)
    {
        if (Nullable.GetUnderlyingType(type) is { } underlying)
            return Name(underlying) + "?";
        if (type.IsGenericTypeParameter)
            return type.Name;
        if (type.IsArray)
            return Name(type.GetElementType()!) + "[]";
        string name = type.IsNested ? $"{type.DeclaringType!.Name}.{type.Name}" : type.Name;
        return type.IsGenericType
            ? $"{name[..name.IndexOf('`', StringComparison.Ordinal)]}<{string.Join(", ", type.GetGenericArguments().Select(Name))}>"
            : name;
    }
}
