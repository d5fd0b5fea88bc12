using System.Globalization;

namespace Coordinator.Simulation.Linearizability;

/// <summary>Formats operations on configuration keys as text.</summary>
internal static class ConfigOperationFormatter
{
    public static string Of(ConfigOperationInput input, ConfigOperationOutput? output) =>
        $"{Of(input)}: {(output is null ? "unknown" : Of(output))}";

    private static string Of(ConfigOperationInput input) => input switch
    {
        ConfigOperationInput.Put put => $"put \"{put.Value}\"",
        ConfigOperationInput.Delete => "delete",
        ConfigOperationInput.CompareAndSet cas => $"put \"{cas.Value}\" {Of(cas.Expected)}",
        ConfigOperationInput.CompareAndDelete cad => $"delete {Of(cad.Expected)}",
        ConfigOperationInput.Transact transaction =>
            $"{Of(transaction.Expected)} {Of(transaction.Then)} else {Of(transaction.Else)}",
        _ => "get",
    };

    private static string Of(ConfigKeyCondition expected) => expected switch
    {
        ConfigKeyCondition.ValueIs { Value: null } => "if absent",
        ConfigKeyCondition.ValueIs value => $"if value is \"{value.Value}\"",
        ConfigKeyCondition.VersionIs version => $"if version is {version.Version}",
        ConfigKeyCondition.RevisionIs revision => $"if revision is {revision.Revision}",
        _ => $"if {expected}",
    };

    private static string Of(ConfigTransactionAction? action) => action switch
    {
        null => "nothing",
        ConfigTransactionAction.Put put => $"put \"{put.Value}\"",
        ConfigTransactionAction.Delete => "delete",
        _ => "get",
    };

    private static string Of(ConfigOperationOutput output) => output switch
    {
        ConfigOperationOutput.Found found => $"\"{found.Value}\" version {found.Version} revision {found.Revision}",
        ConfigOperationOutput.Stored stored => $"version {stored.Version} revision {stored.Revision}",
        ConfigOperationOutput.Deleted deleted => $"revision {deleted.Revision?.ToString(CultureInfo.InvariantCulture) ?? "unknown"}",
        ConfigOperationOutput.NotFound => "not found",
        ConfigOperationOutput.Transacted transacted =>
            $"{(transacted.IsThen ? "held" : "else")} revision {transacted.Revision}{(transacted.Reported is { } reported ? $", {Of(reported)}" : "")}",
        _ => "differed",
    };
}
