using System.Reflection;
using Coordinator.Client;

namespace Coordinator.Tests.Client;

/// <summary>
/// Checks that applications need to import only the client namespace. The contracts namespace has types with
/// conflicting names.
/// </summary>
public sealed class ContractsInClientTests
{
    [Fact]
    public void The_client_namespace_has_a_constant_for_every_value_of_the_exposed_contract_enums()
    {
        Type[] shown = [.. typeof(CoordinatorClient).Assembly.GetExportedTypes()
            .SelectMany(type => type.GetProperties(BindingFlags.Public | BindingFlags.Instance | BindingFlags.DeclaredOnly))
            .Select(property => property.PropertyType)
            .Where(type => type.Namespace == "Coordinator.Contracts").Distinct()];

        Assert.Equal(["ErrorCode", "HoldingKind"], shown.Select(type => type.Name).Order());
        Assert.All(shown, type => Assert.Equal(
            Enum.GetNames(type).Except(["Ok"]).Order(),
            typeof(CoordinatorClient).Assembly.GetType($"Coordinator.Client.{type.Name}s")!.GetFields()
                .Where(field => Equals(field.GetRawConstantValue(), Convert.ChangeType(Enum.Parse(type, field.Name), typeof(int), null)))
                .Select(field => field.Name).Order()));
    }
}
