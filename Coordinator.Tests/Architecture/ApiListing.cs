using System.Reflection;
using System.Runtime.CompilerServices;

namespace Coordinator.Tests.Architecture;

/// <summary>
/// One fact about a public type, such as a member signature or a base type, that other code can depend on.
/// </summary>
internal sealed record ApiFact(string Type, string Text);

/// <summary>
/// Lists the public API of an assembly as facts. A compatible change only adds facts. A change of a signature, even
/// a new optional parameter, removes one.
/// </summary>
internal static class ApiListing
{
    private const string Indent = "    ";
    private const string Optional = " = default";
    private const BindingFlags Members = BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance | BindingFlags.Static;

    /// <summary>
    /// Returns the API facts that the assembly declares. These facts are recorded when a version is released.
    /// </summary>
    public static IEnumerable<ApiFact> Declared(Assembly assembly) => Facts(assembly, BindingFlags.DeclaredOnly);

    /// <summary>
    /// Returns all API facts that hold for the assembly, including inherited members. Each member is also listed
    /// without its <c>virtual</c> modifier and without its default parameter values, because adding either is a
    /// compatible change.
    /// </summary>
    public static IEnumerable<ApiFact> Satisfied(Assembly assembly) =>
        from fact in Facts(assembly, BindingFlags.FlattenHierarchy)
        from text in (string[])[fact.Text, fact.Text.Replace("virtual ", "", StringComparison.Ordinal)]
        from weaker in (string[])[text, text.Replace(Optional, "", StringComparison.Ordinal)]
        select fact with { Text = weaker };

    public static IEnumerable<ApiFact> Read(string path)
    {
        string type = "";
        foreach (string line in File.ReadLines(path))
        {
            if (line.StartsWith(Indent, StringComparison.Ordinal))
                yield return new(type, line[Indent.Length..]);
            else
                type = line;
        }
    }

    /// <summary>Adds facts to a file without removing the facts that it already contains.</summary>
    public static void Append(string path, IEnumerable<ApiFact> facts)
    {
        ApiFact[] all = [.. File.Exists(path) ? Read(path) : [], .. facts];
        File.WriteAllLines(path, all.Distinct().GroupBy(fact => fact.Type).OrderBy(type => type.Key, StringComparer.Ordinal)
            .SelectMany(type => type.Select(fact => Indent + fact.Text).Order(StringComparer.Ordinal).Prepend(type.Key)));
    }

    private static IEnumerable<ApiFact> Facts(Assembly assembly, BindingFlags scope) =>
        from type in assembly.GetExportedTypes().Concat(assembly.GetForwardedTypes().Where(type => type.IsVisible))
        where type.Namespace?.StartsWith("OrleansCodeGen", StringComparison.Ordinal) == false
        from text in Shape(type).Concat(type.GetMembers(Members | scope).Select(member => Describe(member, scope)).OfType<string>())
        select new ApiFact(type.FullName!, text);

    private static IEnumerable<string> Shape(Type type)
    {
        yield return type.IsEnum ? "enum" : type.IsInterface ? "interface" : type.IsValueType ? "struct" : "class";
        if (!type.IsSealed && type.GetConstructors(Members).Any(IsVisible))
            yield return "inheritable";
        for (Type? parent = type.BaseType; type.IsClass && parent is not null && parent != typeof(object); parent = parent.BaseType)
            yield return $": {Name(parent)}";
        foreach (Type implemented in type.GetInterfaces().Where(one => one.IsVisible && !type.IsEnum && !IsMessage(type)))
            yield return $": {Name(implemented)}";
    }

    /// <summary>
    /// Describes a member, or returns <see langword="null"/> if the member is not visible or is boilerplate that the
    /// compiler or protoc generates.
    /// </summary>
    private static string? Describe(MemberInfo member, BindingFlags scope) => member switch
    {
        _ when IsMessage(member.DeclaringType!) => member is PropertyInfo { GetMethod: { IsPublic: true, IsStatic: false } } field
            ? $"{Name(field.PropertyType)} {field.Name}{FieldNumber(field)}"
            : null,
        ConstructorInfo constructor when IsVisible(constructor) => $"{Modifiers(constructor)}new({Parameters(constructor)})",
        MethodInfo method when IsVisible(method) && !(scope == BindingFlags.DeclaredOnly && IsImplied(method)) =>
            $"{Modifiers(method)}{Name(method.ReturnType)} {method.Name}{Arguments(method.GetGenericArguments())}({Parameters(method)})"
            + (method.ReturnParameter.GetRequiredCustomModifiers().Contains(typeof(IsExternalInit)) ? " init" : ""),
        FieldInfo { IsLiteral: true, DeclaringType.IsEnum: true } value => $"{value.Name} = {value.GetRawConstantValue()}",
        FieldInfo { IsSpecialName: false } field when field.IsPublic || field.IsFamily =>
            $"{(field.IsStatic ? "static " : "")}{Name(field.FieldType)} {field.Name}",
        _ => null,
    };

    private static bool IsMessage(Type type) => type.GetInterface("Google.Protobuf.IMessage") is not null;

    private static string FieldNumber(PropertyInfo field) =>
        field.DeclaringType!.GetField($"{field.Name}FieldNumber") is { } number ? $" = {number.GetRawConstantValue()}" : "";

    /// <summary>
    /// Returns whether the method is an override or a member that the compiler generates for every record.
    /// </summary>
    private static bool IsImplied(MethodInfo method) => method.GetBaseDefinition() != method
        || (method.IsDefined(typeof(CompilerGeneratedAttribute))
            && method.Name is "Equals" or "op_Equality" or "op_Inequality" or "PrintMembers" or "get_EqualityContract");

    private static bool IsVisible(MethodBase method) => method.IsPublic || method.IsFamily || method.IsFamilyOrAssembly;

    private static string Modifiers(MethodBase method) =>
        (method.IsPublic ? "" : "protected ") + (method.IsStatic ? "static " : "") + (method is { IsVirtual: true, IsFinal: false } ? "virtual " : "");

    private static string Parameters(MethodBase method) => string.Join(", ", method.GetParameters().Select(parameter =>
        $"{Name(parameter.ParameterType)} {parameter.Name}{(parameter.IsOptional ? Optional : "")}"));

    private static string Arguments(Type[] types) => types.Length == 0 ? "" : $"<{string.Join(", ", types.Select(Name))}>";

    private static string Name(Type type) => type.HasElementType
        ? Name(type.GetElementType()!) + (type.IsArray ? "[]" : "&")
        : type.Name.Split('`')[0] + Arguments(type.GetGenericArguments());
}
