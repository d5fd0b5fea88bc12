using System.Collections;
using System.Globalization;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Coordinator.Client.Orleans;

/// <summary>
/// Converts the public automatic properties of Coordinator's exceptions to values that Orleans can serialize, because
/// their packages do not reference Orleans. A receiver ignores the properties that its version lacks.
/// </summary>
internal static class PropertyMap
{
    public static Dictionary<object, object?> Of(object owner) =>
        PropertiesOf(owner).ToDictionary(object (property) => property.Name, property => Encode(property.Field.GetValue(owner)));

    public static object Assign(object owner, Dictionary<object, object?> map)
    {
        foreach ((string name, FieldInfo field) in PropertiesOf(owner))
            field.SetValue(owner, Decode(map.GetValueOrDefault(name), Nullable.GetUnderlyingType(field.FieldType) ?? field.FieldType));
        return owner;
    }

    private static IEnumerable<(string Name, FieldInfo Field)> PropertiesOf(object owner) =>
        from property in owner.GetType().GetProperties()
        where property.DeclaringType!.Assembly != typeof(Exception).Assembly
        let backing = property.DeclaringType!.GetField($"<{property.Name}>k__BackingField", BindingFlags.Instance | BindingFlags.NonPublic)
        where backing is not null
        select (property.Name, backing);

    private static object? Encode(object? value) => value switch
    {
        Enum number => Convert.ToInt64(number, CultureInfo.InvariantCulture),
        null or string or ValueType => value,
        IEnumerable items => items.Cast<object>().Select(Encode).ToList(),
        _ => Of(value),
    };

    private static object? Decode(object? value, Type type) => value switch
    {
        long number when type.IsEnum => Enum.ToObject(type, number),
        List<object?> items => DecodeList(items, type.GenericTypeArguments[0]),
        Dictionary<object, object?> map => Assign(RuntimeHelpers.GetUninitializedObject(type), map),
        _ => value,
    };

    private static Array DecodeList(List<object?> items, Type itemType)
    {
        Array list = Array.CreateInstance(itemType, items.Count);
        for (int i = 0; i < items.Count; i++)
            list.SetValue(Decode(items[i], itemType), i);
        return list;
    }
}
