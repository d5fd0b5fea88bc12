using System.Reflection;
using System.Text.RegularExpressions;
using Coordinator.Client;

namespace Coordinator.Tests.Documentation;

public sealed partial class LocksGuideTests
{
    [Fact]
    public void Every_acquire_option_is_documented()
    {
        string section = new Page("docs/guides/locks.md").Text.Split("\n## Options\n")[1].Split("\n## ")[0];

        Assert.Equal(
            typeof(AcquireOptions).GetProperties(BindingFlags.Public | BindingFlags.Instance)
                .Select(option => option.Name).Order(),
            Row().Matches(section).Select(row => row.Groups[1].Value).Order());
    }

    [GeneratedRegex(@"^\| `([A-Za-z]+)` \|", RegexOptions.Multiline)]
    private static partial Regex Row();
}
