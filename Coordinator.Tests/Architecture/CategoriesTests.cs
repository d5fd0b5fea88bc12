using System.Reflection;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Guarantees;

namespace Coordinator.Tests.Architecture;

/// <summary>
/// Checks the "Category" trait, which decides whether the default run skips a test and whether a test is retried
/// (docs/internals/testing.md). A misspelled category would silently have no effect.
/// </summary>
public sealed class CategoriesTests
{
    private static readonly string[] OfProcesses =
        [SiloProcesses.Name, ClusterProcessCollection.Name, MixedVersionCollection.Name, RunningSiloCollection.Name];

    private static readonly Type[] Classes = [.. typeof(CategoriesTests).Assembly.GetTypes().Where(type => type.IsClass)];

    [Fact]
    public void The_only_test_categories_are_Availability_Extended_Long_Processes_and_Slow()
    {
        IEnumerable<MemberInfo> marked = Classes.Concat<MemberInfo>(Classes.SelectMany(type => type.GetMethods()));
        string[] categories = ["Availability", "Extended", "Long", "Processes", "Slow"];
        Assert.Equal(categories.Select(category => ("Category", category)), marked.SelectMany(TraitsOf).Distinct().Order());
    }

    [Fact]
    public void Availability_tests_run_alone_and_not_by_default() => Assert.All(
        Classes.Where(type => TraitsOf(type).Contains(("Category", "Availability"))),
        type =>
        {
            Assert.Contains(("Category", "Long"), TraitsOf(type));
            Assert.Contains(
                type.GetCustomAttributesData().Concat(type.BaseType!.GetCustomAttributesData()),
                attribute => attribute.ConstructorArguments is [{ Value: AvailabilityRuns.Name }]);
        });

    [Fact]
    public void Extended_classes_declare_Long_themselves_so_that_the_default_run_skips_them() => Assert.All(
        Classes.Where(type => TraitsOf(type).Contains(("Category", "Extended"))), type => Assert.Contains(("Category", "Long"), TraitsOf(type)));

    [Fact]
    public void Tests_that_start_server_processes_have_the_Processes_category() => Assert.All(
        Classes.Where(type => type.GetCustomAttributesData().Any(attribute => attribute.AttributeType == typeof(CollectionAttribute)
            && OfProcesses.Contains(attribute.ConstructorArguments[0].Value))),
        type => Assert.Contains(("Category", "Processes"), TraitsOf(type)));

    private static IEnumerable<(string Name, string Value)> TraitsOf(MemberInfo member) => member.GetCustomAttributesData()
        .Where(attribute => attribute.AttributeType == typeof(TraitAttribute))
        .Select(attribute => ((string)attribute.ConstructorArguments[0].Value!, (string)attribute.ConstructorArguments[1].Value!));
}
