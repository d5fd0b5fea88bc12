namespace Coordinator.Simulation.Linearizability;

/// <summary>The result of the linearizability check for one key.</summary>
/// <remarks>
/// If the key is linearizable, <see cref="Order"/> is a legal order of the key's operations. It includes operations
/// with unknown outcomes only where they are needed. If the key is not linearizable, the order covers only the longest
/// linearizable prefix of the history. <see cref="Stuck"/> then lists the operations that are still running at the end
/// of that prefix, starting with the operation that returns first.
/// </remarks>
internal sealed record KeyLinearizabilityResult(
    string Key, LinearizabilityVerdict Verdict, int Operations, long Steps,
    IReadOnlyList<LinearizedOperation> Order, IReadOnlyList<LinearizedOperation> Stuck)
{
    public string Headline => $"{Verdict}: key \"{Key}\", {Operations} operations, {Steps} steps";

    /// <summary>
    /// Formats the result with one line per operation, limited to the last <paramref name="maxLines"/> operations of
    /// the order.
    /// </summary>
    public string Report(int maxLines)
    {
        List<string> lines = [Headline];
        lines.Add(Verdict == LinearizabilityVerdict.Linearizable
            ? "A legal order, with the state after each operation:"
            : $"The longest linearizable prefix, with {Order.Count} operations in a legal order and the state after each:");
        if (Order.Count > maxLines)
            lines.Add($"        … {Order.Count - maxLines} earlier operations …");
        for (int i = Math.Max(0, Order.Count - maxLines); i < Order.Count; i++)
            lines.Add($"  {i + 1,5} {Order[i].Line,-60} | {Order[i].StateAfter}");
        if (Stuck.Count > 0)
            lines.Add("Operations that are running at the end of the prefix and cannot be placed (the first had to return next):");
        lines.AddRange(Stuck.Take(maxLines).Select(o => $"      ✗ {o.Line}"));
        if (Stuck.Count > maxLines)
            lines.Add($"        … {Stuck.Count - maxLines} more …");
        return string.Join('\n', lines);
    }
}
