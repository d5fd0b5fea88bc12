using System.Reflection;

namespace Coordinator.Tests.Architecture;

/// <summary>
/// Checks that every package keeps the public API of all its earlier releases. The API is recorded in the ReleasedApi
/// folder, and entries are never removed. When you release a build, set the COORDINATOR_RECORD_API environment variable
/// to record its API.
/// </summary>
public sealed class ReleasedApiTests
{
    public static TheoryData<string> Libraries => [.. PackagesTests.Libraries];

    [Theory]
    [MemberData(nameof(Libraries))]
    public void A_package_keeps_every_type_and_member_that_was_released(string package)
    {
        Assembly assembly = Assembly.Load(package);
        string path = Path.Combine(RepositoryRoot.Path, "Coordinator.Tests", "Architecture", "ReleasedApi", $"{package}.txt");
        if (Environment.GetEnvironmentVariable("COORDINATOR_RECORD_API") is { Length: > 0 })
            ApiListing.Append(path, ApiListing.Declared(assembly));

        string[] removed = [.. ApiListing.Read(path).Except(ApiListing.Satisfied(assembly)).Select(fact => $"{fact.Type}: {fact.Text}")];

        Assert.True(removed.Length == 0, $"{package} no longer has this released API. Restore it, for example as an overload:\n{string.Join('\n', removed)}");
    }
}
