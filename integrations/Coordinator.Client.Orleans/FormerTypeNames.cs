using Newtonsoft.Json.Serialization;
using Orleans.Serialization;

namespace Coordinator.Client.Orleans;

/// <summary>
/// Makes Orleans storage providers write the state of fenced grains with the assembly name Coordinator.Client, which
/// early versions used, so that an application can downgrade to those versions. <see cref="MovedTypes"/> reads that
/// name.
/// </summary>
internal sealed class FormerTypeNames(ISerializationBinder names) : ISerializationBinder
{
    public static void Write(OrleansJsonSerializerOptions options)
    {
        if (options.JsonSerializerSettings.SerializationBinder is { } names)
            options.JsonSerializerSettings.SerializationBinder = new FormerTypeNames(names);
    }

    public Type BindToType(string? assemblyName, string typeName) => names.BindToType(assemblyName, typeName);

    public void BindToName(Type serializedType, out string? assemblyName, out string? typeName)
    {
        names.BindToName(serializedType, out assemblyName, out typeName);
        if (serializedType.IsConstructedGenericType && serializedType.GetGenericTypeDefinition() == typeof(FencedState<>))
            assemblyName = "Coordinator.Client";
    }
}
