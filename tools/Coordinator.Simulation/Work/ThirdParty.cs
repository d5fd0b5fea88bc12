using Coordinator.Contracts;
using Coordinator.Replica.State;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Invariants;

namespace Coordinator.Simulation.Work;

/// <summary>An operator or script that moves or ends the grants of holders, or revokes their access.</summary>
internal sealed class ThirdParty(SimulatedWorld world, Prng random)
{
    private const string Name = "third party";

    public static bool IsForcedRelease(Command? command, GrantId grant) => command is { Client: Name } && command switch
    {
        { ForceRelease: { } force } => (force.Kind, force.Name, force.Token) == (grant.Kind, grant.Name, grant.Token),
        { ReleaseLock: { } release } =>
            (release.Kind, release.Name, release.Token, command.SessionId) == (grant.Kind, grant.Name, grant.Token, grant.SessionId),
        { ReleaseLease: { } release } => (HoldingKind.Lease, release.LeaseId) == (grant.Kind, grant.Token),
        { EndSession: not null } => command.SessionId == grant.SessionId,
        _ => false,
    };

    public static bool IsRevocation(Command? command, GrantId grant) =>
        command?.PutAccessPolicy?.Policy is { Enabled: true, Roles: [var role] } && !role.Grants.Any(allowed => allowed.Prefix == grant.Name);

    /// <summary>Sets a policy that lets the holders use all resources, or all except one.</summary>
    public void ChangeAccess()
    {
        string? revoked = random.Chance(0.5) ? random.Pick(WorkRequestGenerator.Names) : null;
        AccessRole role = new()
        {
            Name = "holder",
            Grants =
            {
                new AccessGrant { Permissions = { Permission.Read, Permission.Write, Permission.Observe } },
                WorkRequestGenerator.Names.Where(name => name != revoked).Select(name => new AccessGrant { Prefix = name, Permissions = { Permission.Hold } }),
            },
        };
        AccessPolicy policy = new() { Enabled = true, Roles = { role }, Bindings = { new AccessBinding { Role = role.Name, Everybody = true } } };
        Submit(new Command { PutAccessPolicy = new() { Policy = policy } });
    }

    public void Intervene()
    {
        bool prefersElection = random.Chance(0.3);
        AcquireRequestModel[] targets = [.. world.Invariants.Ledger.Held.Where(held => !prefersElection || held.View.Kind == HoldingKind.Election)];
        if (targets.Length == 0)
            return;

        Submit(CreateCommand(random.Pick(targets)));
    }

    private void Submit(Command command)
    {
        (command.Client, command.OverHttp) = (Name, command.SessionId != 0);
        (command.Caller, command.Identity) = (AccessPolicyAdministrator.OperatorName, new() { Name = AccessPolicyAdministrator.OperatorName, Operator = true });
        world.Trace.Add($"third party: {command}");
        world.Leader()?.Newest?.Submit(command, (_, response) => world.Trace.Add($"third party: {response.Result}"));
    }

    private Command CreateCommand(AcquireRequestModel held)
    {
        (HoldingKind kind, string name, long token) = (held.View.Kind, held.View.Name, held.Token);
        if (kind == HoldingKind.Election && held.View.Waiting.Count > 0 && random.Chance(0.6))
            return CreateHandover(held, random.Pick(held.View.Waiting).SessionId);

        return random.Below(10) switch
        {
            < 3 => new() { ForceRelease = new() { Kind = kind, Name = name, Token = token, Reason = Name } },
            < 5 => new() { RequestRelease = new() { Kind = kind, Name = name, Token = token, Reason = Name } },
            _ when kind == HoldingKind.Lease => new() { ReleaseLease = new() { Name = name, LeaseId = token } },
            < 9 => new() { SessionId = held.SessionId, ReleaseLock = new() { Kind = kind, Name = name, Token = token, Permits = held.Permits } },
            _ => new() { SessionId = held.SessionId, EndSession = new() },
        };
    }

    private Command CreateHandover(AcquireRequestModel leader, long candidate) =>
        world.Invariants.Ledger.Level >= FeatureLevels.HandOverRequests && random.Chance(0.4)
            ? new() { RequestHandOver = new() { Name = leader.View.Name, ToSessionId = candidate } }
            : new() { SessionId = leader.SessionId, HandOver = new() { Name = leader.View.Name, ToSessionId = candidate } };
}
