namespace Coordinator.InApplication;

/// <summary>The names of the application's policies that give a reader of the endpoint further permissions.</summary>
/// <param name="Write">The policy that allows changes and reveals secrets.</param>
/// <param name="Secrets">The policy that only reveals secrets, or null if there is none.</param>
internal sealed record EndpointPolicies(string Write, string? Secrets)
{
    /// <summary>Names the policies that reveal secrets, for an error message.</summary>
    public string DescribeRevealing() => Secrets is null ? $"\"{Write}\"" : $"\"{Secrets}\" or \"{Write}\"";
}
