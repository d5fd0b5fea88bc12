using System.CommandLine;
using Coordinator.Client;

namespace Coordinator.Control;

/// <summary>The commands that list and describe partitioned services.</summary>
internal static class PartitionCommands
{
    /// <summary>The most partitions that a table shows without <c>--all</c>.</summary>
    private const int MaxRows = 100;

    public static Command List()
    {
        Argument<string> prefix = new("prefix") { DefaultValueFactory = _ => "", Description = "Shows only names that begin with this prefix." };
        Command list = new("partitions", "Lists partitioned services, with the number of members and of owned and unowned partitions.") { prefix };
        list.SetAction(async (parsed, cancelled) =>
        {
            await using CoordinatorClient client = Connection.Open(parsed);
            List<Summary> found = [];
            foreach (string name in await client.Partitions.ListAsync(parsed.GetRequiredValue(prefix), cancelled))
            {
                if (await client.Partitions.DescribeAsync(name, cancelled) is { } service)
                    found.Add(Summary.Of(service));
            }
            if (Output.IsJson(parsed))
                found.ForEach(Output.WriteJson);
            else
                Output.WriteTable(["service", "members", "partitions", "owned", "unowned"], found.Select(RowOf));
            return ExitCode.Done;
        });
        return list;
    }

    public static Command Build()
    {
        Argument<string> name = new("name");
        Option<bool> unowned = new("--unowned") { Description = "Shows only the partitions that have no owner." };
        Option<bool> all = new("--all") { Description = $"Shows more than {MaxRows} partitions in the table. JSON output is always complete." };
        Command show = new("show", "Shows the service's members and the owner of each partition. Exits with code 1 if the service does not exist.")
        {
            name, unowned, all,
        };
        show.SetAction(async (parsed, cancelled) =>
        {
            await using CoordinatorClient client = Connection.Open(parsed);
            if (await client.Partitions.DescribeAsync(parsed.GetRequiredValue(name), cancelled) is not { } service)
            {
                await Console.Error.WriteLineAsync($"coordctl: partitioned service {parsed.GetValue(name)} does not exist.");
                return ExitCode.No;
            }
            bool isUnownedOnly = parsed.GetValue(unowned);
            PartitionDescription[] shown = [.. service.Partitions.Where(partition => !isUnownedOnly || partition.Owner is null)];
            if (Output.IsJson(parsed))
                Output.WriteJson(Summary.Of(service) with { Partitions = shown });
            else
                Write(Summary.Of(service), shown, parsed.GetValue(all) ? shown.Length : MaxRows);
            return ExitCode.Done;
        });
        return new Command("partition", "Shows a partitioned service.") { show };
    }

    private static void Write(Summary service, PartitionDescription[] partitions, int maxRows)
    {
        Console.WriteLine(Output.Printable($"{service.Name}: {service.OwnedCount} of {service.PartitionCount} partitions are owned."));
        Output.WriteTable(["member", "id", "owned"], service.Members.Select(member => (IReadOnlyList<string>)[member.Name, member.Id, $"{member.Owned}"]));
        // Unowned partitions come first, so that a truncated table shows them.
        Output.WriteTable(["partition", "owner", "token"], partitions.OrderBy(one => one.Owner is not null).Take(maxRows)
            .Select(one => (IReadOnlyList<string>)[one.Name, one.Owner ?? "(none)", $"{one.FencingToken}"]));
        if (partitions.Length > maxRows)
            Console.WriteLine($"{partitions.Length - maxRows} more partitions are not shown. Add --all or --json to show them.");
    }

    private static IReadOnlyList<string> RowOf(Summary service) =>
        [service.Name, $"{service.Members.Count}", $"{service.PartitionCount}", $"{service.OwnedCount}", $"{service.UnownedCount}"];

    private sealed record Summary(
        string Name, int PartitionCount, int OwnedCount, int UnownedCount, IReadOnlyList<PartitionMemberDescription> Members,
        IReadOnlyList<PartitionDescription>? Partitions = null)
    {
        public static Summary Of(PartitionedServiceDescription service)
        {
            int unowned = service.Unowned.Count;
            return new(service.Name, service.Partitions.Count, service.Partitions.Count - unowned, unowned, service.Members);
        }
    }
}
