namespace Coordinator.Simulation.Linearizability;

/// <summary>Infers the outcomes of configuration writes from later reads.</summary>
/// <remarks>
/// If a value was written only once, a read of that value reveals the write's version and revision, and shows that the
/// write had happened by then. Values that no result or condition mentions are interchangeable, so all writes of such
/// values are treated as equal.
/// </remarks>
internal static class PutOutcomeResolver
{
    public static IReadOnlyList<HistoryOperation<ConfigOperationInput, ConfigOperationOutput>> Resolve(
        IReadOnlyList<HistoryOperation<ConfigOperationInput, ConfigOperationOutput>> operations)
    {
        Dictionary<string, int> timesPut = operations
            .SelectMany(o => PutValuesOf(o.Input)).GroupBy(value => value).ToDictionary(g => g.Key, g => g.Count());
        Dictionary<string, HistoryOperation<ConfigOperationInput, ConfigOperationOutput>> firstRead = operations
            .Where(o => FoundBy(o) is not null).GroupBy(o => FoundBy(o)!.Value)
            .ToDictionary(g => g.Key, g => g.MinBy(o => o.Return)!);
        HashSet<string?> expected = operations.Select(o => ExpectedValueOf(o.Input)).ToHashSet();
        string unread = "…";
        while (firstRead.ContainsKey(unread) || expected.Contains(unread))
            unread += "…";
        return operations.Select(Resolved).ToList();

        HistoryOperation<ConfigOperationInput, ConfigOperationOutput> Resolved(HistoryOperation<ConfigOperationInput, ConfigOperationOutput> operation)
        {
            if (operation.OutcomeIsKnown)
                return operation;
            foreach (string value in PutValuesOf(operation.Input))
            {
                if (firstRead.TryGetValue(value, out HistoryOperation<ConfigOperationInput, ConfigOperationOutput>? read)
                    && timesPut[value] == 1 && operation.Invocation < read.Return)
                {
                    return operation with { Output = Reported(operation.Input, value, FoundBy(read)!), Return = read.Return };
                }
            }
            return operation with { Input = WithValues(operation.Input, Shown) };
        }

        string Shown(string value) => firstRead.ContainsKey(value) || expected.Contains(value) ? value : unread;
    }

    private static ConfigOperationOutput.Found? FoundBy(HistoryOperation<ConfigOperationInput, ConfigOperationOutput> operation) => operation.Output switch
    {
        ConfigOperationOutput.Found found => found,
        ConfigOperationOutput.Transacted { Reported: ConfigOperationOutput.Found found } => found,
        _ => null,
    };

    private static ConfigOperationOutput Reported(ConfigOperationInput input, string value, ConfigOperationOutput.Found read)
    {
        var stored = new ConfigOperationOutput.Stored(read.Version, read.Revision);
        return input is ConfigOperationInput.Transact transaction
            ? new ConfigOperationOutput.Transacted(transaction.Then is ConfigTransactionAction.Put then && then.Value == value, read.Revision, stored)
            : stored;
    }

    private static IEnumerable<string> PutValuesOf(ConfigOperationInput input) => input switch
    {
        ConfigOperationInput.Put put => [put.Value],
        ConfigOperationInput.CompareAndSet cas => [cas.Value],
        ConfigOperationInput.Transact transaction =>
            new[] { transaction.Then, transaction.Else }.OfType<ConfigTransactionAction.Put>().Select(put => put.Value),
        _ => [],
    };

    private static ConfigOperationInput WithValues(ConfigOperationInput input, Func<string, string> change) => input switch
    {
        ConfigOperationInput.Put put => put with { Value = change(put.Value) },
        ConfigOperationInput.CompareAndSet cas => cas with { Value = change(cas.Value) },
        ConfigOperationInput.Transact transaction => transaction with
        {
            Then = WithValue(transaction.Then, change),
            Else = WithValue(transaction.Else, change),
        },
        _ => input,
    };

    private static ConfigTransactionAction? WithValue(ConfigTransactionAction? action, Func<string, string> change) =>
        action is ConfigTransactionAction.Put put ? put with { Value = change(put.Value) } : action;

    private static string? ExpectedValueOf(ConfigOperationInput input) => input switch
    {
        ConfigOperationInput.CompareAndSet { Expected: ConfigKeyCondition.ValueIs expected } => expected.Value,
        ConfigOperationInput.CompareAndDelete { Expected: ConfigKeyCondition.ValueIs expected } => expected.Value,
        ConfigOperationInput.Transact { Expected: ConfigKeyCondition.ValueIs expected } => expected.Value,
        _ => null,
    };
}
