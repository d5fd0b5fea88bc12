namespace Coordinator.Simulation.Zones;

/// <summary>The result of checking a <see cref="CallerHistory"/>.</summary>
/// <param name="Violations">The violations that no exemption covers.</param>
/// <param name="Exempted">The number of covered violations, by the name of the exemption.</param>
public sealed record CallerHistoryReport(IReadOnlyList<CallerHistoryViolation> Violations, IReadOnlyDictionary<string, int> Exempted);

/// <summary>
/// Checks the guarantees of exclusive grants and writes. The simulator and the failure matrix share it.
/// </summary>
public static class CallerHistoryChecker
{
    /// <param name="exemptions">The exceptions to allow, such as <see cref="CallerHistoryExemption.All"/>.</param>
    public static CallerHistoryReport Check(CallerHistory history, IReadOnlyList<CallerHistoryExemption> exemptions)
    {
        List<CallerHistoryViolation> violations = [];
        Dictionary<string, int> exempted = exemptions.ToDictionary(exemption => exemption.Name, _ => 0);
        foreach (CallerHistoryViolation violation in FindViolations(history))
        {
            LostInterval[] losses = [.. history.Losses.Where(loss => loss.Intersects(violation.EarlierFromUs, violation.EarlierToUs))];
            CallerHistoryExemption? exemption = exemptions.FirstOrDefault(one => losses.Any(loss => one.AppliesTo(history, violation, loss)));
            if (exemption is null)
                violations.Add(violation);
            else
                exempted[exemption.Name]++;
        }

        return new CallerHistoryReport(violations, exempted);
    }

    private static IEnumerable<CallerHistoryViolation> FindViolations(CallerHistory history)
    {
        IEnumerable<ObservedGrant[]> byName = history.Grants.OrderBy(grant => grant.GrantedUs)
            .GroupBy(grant => (grant.Kind, grant.Name), (_, all) => all.ToArray());
        return byName.SelectMany(grants => FindOverlaps(grants).Concat(FindRepeatedRuns(grants)).Concat(FindFallingTokens(grants)))
            .Concat(FindRepeatedLeaseIds(history))
            .Concat(FindFallingRevisions(history));
    }

    private static IEnumerable<CallerHistoryViolation> FindOverlaps(ObservedGrant[] grants)
    {
        List<ObservedGrant> active = [];
        // A grant that had ended when its response arrived was never used.
        foreach (ObservedGrant grant in grants.Where(grant => grant.EndedUs > grant.GrantedUs))
        {
            active.RemoveAll(former => former.EndedUs <= grant.GrantedUs);
            foreach (ObservedGrant former in active)
            {
                yield return new CallerHistoryViolation(CallerHistoryViolation.NoOverlap, $"{former} overlaps {grant}", former.RequestedUs, former.EndedUs)
                {
                    FormerGrant = former,
                };
            }
            active.Add(grant);
        }
    }

    private static IEnumerable<CallerHistoryViolation> FindRepeatedRuns(ObservedGrant[] grants) =>
        FindRepeats(grants.Where(grant => grant.Run is not null), grant => grant.Run!, CallerHistoryViolation.NoRepeatedRun);

    private static IEnumerable<CallerHistoryViolation> FindRepeatedLeaseIds(CallerHistory history) => FindRepeats(
        history.Grants.Where(grant => grant.Kind == GrantKind.Lease).OrderBy(grant => grant.GrantedUs), grant => grant.Token,
        CallerHistoryViolation.TokensIncrease);

    private static IEnumerable<CallerHistoryViolation> FindRepeats<T>(IEnumerable<ObservedGrant> grants, Func<ObservedGrant, T> keyOf, string invariant) =>
        from same in grants.GroupBy(keyOf)
        let first = same.First()
        from repeated in same.Skip(1)
        select new CallerHistoryViolation(invariant, $"{repeated} repeats {first}", first.RequestedUs, first.GrantedUs);

    private static IEnumerable<CallerHistoryViolation> FindFallingTokens(ObservedGrant[] grants) => FindFalls(
        [.. grants.Select(grant => new Numbered(grant.Token, grant.RequestedUs, grant.GrantedUs, grant))], CallerHistoryViolation.TokensIncrease);

    private static IEnumerable<CallerHistoryViolation> FindFallingRevisions(CallerHistory history) => FindFalls(
        [.. history.Writes.Select(write => new Numbered(write.Revision, write.RequestedUs, write.ConfirmedUs, write))],
        CallerHistoryViolation.RevisionsIncrease);

    /// <summary>
    /// Finds each number that repeats another, or is below one that was confirmed before its request.
    /// </summary>
    private static IEnumerable<CallerHistoryViolation> FindFalls(Numbered[] all, string invariant)
    {
        Queue<Numbered> byConfirmation = new(all.OrderBy(one => one.ConfirmedUs));
        Dictionary<long, Numbered> byNumber = [];
        Numbered? highest = null;
        foreach (Numbered next in all.OrderBy(one => one.RequestedUs))
        {
            while (byConfirmation.TryPeek(out Numbered? confirmed) && confirmed.ConfirmedUs < next.RequestedUs)
            {
                if (highest is null || confirmed.Number > highest.Number)
                    highest = confirmed;
                byConfirmation.Dequeue();
            }

            Numbered? earlier = highest?.Number >= next.Number ? highest : byNumber.GetValueOrDefault(next.Number);
            if (earlier is not null)
            {
                yield return new CallerHistoryViolation(
                    invariant, $"{next.Observation} does not exceed {earlier.Observation}", Math.Min(earlier.RequestedUs, next.RequestedUs),
                    Math.Min(earlier.ConfirmedUs, next.ConfirmedUs));
            }
            byNumber.TryAdd(next.Number, next);
        }
    }

    private sealed record Numbered(long Number, long RequestedUs, long ConfirmedUs, object Observation);
}
