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
    private static readonly string Own = PrefixIn(0), Other = PrefixIn(1);

    [Theory]
    [InlineData("never", ErrorCode.Ok, false)]
    [InlineData("before", ErrorCode.ReleaseNotChecked, false)]
    [InlineData("unavailable", ErrorCode.ReleaseNotChecked, false)]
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
        await using InterruptedGateway writing = new(0, own, () => other.Log.Put(Other + (change == "during" ? "Range/Min" : "Unread"), "60"));
        await using InterruptedGateway reading = new(1, other, () => { }) { IsUnavailable = change == "unavailable" };

        CommandAnswer response = await PutAsync([writing, reading], writing, Own + "Range/Max", source);

        Assert.Equal((expected, hasWarning), (response.Result.Error, response.ValidationWarning.Contains(Other, StringComparison.Ordinal)));
    }

    [Fact]
    public async Task A_validated_write_to_the_other_source_cannot_commit_between_the_comparison_and_the_commit()
    {
        await using StateMachineGateway own = new(), other = new();
        TaskCompletionSource compared = new(), resumed = new();
        await using InterruptedGateway first = new(0, own, compared.SetResult) { Resumed = resumed.Task }, second = new(1, other, () => { });

        Task<CommandAnswer> max = PutAsync([first, second], first, Own + "Range/Max", ValidationRules.VersionOf(Other, ["RANGE"], []));
        await compared.Task;
        CommandAnswer min = await PutAsync([first, second], second, Other + "Range/Min", ValidationRules.VersionOf(Own, ["RANGE"], []));
        resumed.SetResult();

        Assert.Equal((ErrorCode.Ok, "", ErrorCode.ReleaseNotChecked), ((await max).Result.Error, (await max).ValidationWarning, min.Result.Error));
        // The first write has released its lease.
        SettingsVersion current = ValidationRules.VersionOf(Own, ["RANGE"], [(Own + "Range/Max", (await max).Result.Revision)]);
        Assert.Equal(ErrorCode.Ok, (await PutAsync([first, second], second, Other + "Range/Min", current)).Result.Error);
    }

    private static string PrefixIn(int group) => Enumerable.Range(0, 100).Select(i => $"source{i}/").First(prefix => GroupOfName.OfPrefix(prefix, 2) == group);

    private static Task<CommandAnswer> PutAsync(GroupGateway[] groups, GroupGateway group, string key, SettingsVersion source) =>
        ValidatedSettingsWrite.ExecuteAsync(
            new ValidatingGateway(groups, new HttpInterfaceOptions(), NullLogger.Instance), group, new Command { PutConfig = new PutConfig { Key = key } },
            [source], CancellationToken.None);

    /// <summary>A group that calls <paramref name="meanwhile"/> before it applies a put.</summary>
    private sealed class InterruptedGateway(int group, StateMachineGateway inner, Action meanwhile) : GroupGateway(group)
    {
        public Task Resumed { get; init; } = Task.CompletedTask;

        public bool IsUnavailable { get; init; }

        public override Task<QueryAnswer> QueryAsync(Query query, CancellationToken abandoned) =>
            IsUnavailable ? Task.FromResult(new QueryAnswer { Error = ErrorCode.NoQuorum }) : inner.QueryAsync(query, abandoned);

        public override async Task<CommandAnswer> ExecuteAsync(Command command, CancellationToken abandoned)
        {
            if (command.PutConfig is not null)
            {
                meanwhile();
                await Resumed;
            }
            return await inner.ExecuteAsync(command, abandoned);
        }
    }
}
