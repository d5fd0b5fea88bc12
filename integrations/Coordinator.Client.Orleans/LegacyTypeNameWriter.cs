using Newtonsoft.Json.Serialization;
using Orleans.Serialization;

namespace Coordinator.Client.Orleans;

/// <summary>
/// Makes Orleans storage providers write the old assembly name, Coordinator.Client, in the state of fenced grains.
/// Early versions expect that name, so writing it lets an application downgrade to those versions.
/// <see cref="LegacyTypeNameResolver"/> resolves the old name when the state is read.
/// </summary>
internal sealed class LegacyTypeNameWriter(ISerializationBinder names) : ISerializationBinder
{
    public static void Write(OrleansJsonSerializerOptions options)
    {
        if (options.JsonSerializerSettings.SerializationBinder is { } names)
            options.JsonSerializerSettings.SerializationBinder = new LegacyTypeNameWriter(names);
    }

    public Type BindToType(string? assemblyName, string typeName) => names.BindToType(assemblyName, typeName);

    public void BindToName(Type serializedType, out string? assemblyName, out string? typeName)
    {
        names.BindToName(serializedType, out assemblyName, out typeName);
        if (serializedType.IsConstructedGenericType && serializedType.GetGenericTypeDefinition() == typeof(FencedState<>))
            assemblyName = "Coordinator.Client";
    }
}
