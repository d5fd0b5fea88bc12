using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Server.Access;
using Coordinator.Server.Rollouts;
using Coordinator.Silo.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coordinator.Tests.Silo;

/// <summary>Tests a validated write whose other source cannot be compared in the same transaction.</summary>
public sealed class ValidatedSettingsWriteTests
{
    private static readonly string Other = Enumerable.Range(0, 100).Select(i => $"common{i}/").First(prefix => GroupOfName.OfPrefix(prefix, 2) == 1);

    [Theory]
    [InlineData("never", ErrorCode.Ok, false)]
    [InlineData("before", ErrorCode.ReleaseNotChecked, false)]
    [InlineData("during", ErrorCode.Ok, true)]
    [InlineData("withheld", ErrorCode.Ok, true)]
    public async Task The_write_is_rejected_or_has_a_warning_unless_the_source_is_unchanged(string change, ErrorCode expected, bool hasWarning)
    {
        await using StateMachineGateway own = new(), other = new();
        SettingsVersion source = ValidationRules.VersionOf(Other, ["RANGE"], []);
        if (change == "before")
            other.Log.Put(Other + "Range/Min", "60");
        if (change == "withheld")
            ValidatedSettingsWrite.Withhold(source);
        await using InterruptedGateway writing = new(own, () => other.Log.Put(Other + (change == "during" ? "Range/Min" : "Unread"), "60"));
        Command put = new() { PutConfig = new PutConfig { Key = "api/Range/Max" } };

        CommandAnswer response = await ValidatedSettingsWrite.ExecuteAsync(
            new ValidatingGateway([writing, other], new HttpInterfaceOptions(), NullLogger.Instance), writing, put, [source], CancellationToken.None);

        Assert.Equal((expected, hasWarning), (response.Result.Error, response.ValidationWarning.Contains(Other, StringComparison.Ordinal)));
    }

    private sealed class InterruptedGateway(StateMachineGateway inner, Action meanwhile) : GroupGateway
    {
        public override Task<CommandAnswer> ExecuteAsync(Command command, CancellationToken abandoned)
        {
            meanwhile();
            return inner.ExecuteAsync(command, abandoned);
        }
    }
}
