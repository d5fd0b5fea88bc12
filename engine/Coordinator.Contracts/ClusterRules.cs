namespace Coordinator.Contracts;

/// <summary>What must hold of a request about a group's peers whatever the state; see <see cref="CommandRules"/>.</summary>
public static class ClusterRules
{
    /// <summary>Most labels of an instance.</summary>
    public const int ReportedLabelsMax = 16;

    /// <summary>Most drafts of which an instance says at a time whether it could run with them, and most releases that it has.</summary>
    public const int ReportedChecksMax = 16;

    /// <summary>Of what an instance says is wrong.</summary>
    public const int ProblemCharactersMax = 2000;

    /// <summary>Null when <paramref name="request"/> can be tried; otherwise why not.</summary>
    public static (ErrorCode Code, string Message)? Check(ClusterRequest request) => request.Group < 0
        ? Invalid("A group's number may not be negative.")
        : CheckRequest(request);

    private static (ErrorCode, string)? CheckRequest(ClusterRequest request) => request.RequestCase switch
    {
        ClusterRequest.RequestOneofCase.Describe => null,
        ClusterRequest.RequestOneofCase.TransferLeadership => request.TransferLeadership.ToPeerId < 0
            ? Invalid("A peer id may not be negative; 0 is whoever is furthest.")
            : null,
        ClusterRequest.RequestOneofCase.AddPeer => request.AddPeer.Nonce.Length != CommandRules.NonceBytes
            ? Invalid($"The nonce has {request.AddPeer.Nonce.Length} bytes; it must have {CommandRules.NonceBytes}.")
            : CheckPlace(request.AddPeer),
        ClusterRequest.RequestOneofCase.RemovePeer => request.RemovePeer.PeerId <= 0
            ? Invalid($"{request.RemovePeer.PeerId} is no peer id.")
            : null,
        ClusterRequest.RequestOneofCase.ConfirmUpgrade => request.ConfirmUpgrade.Level < 1
            ? Invalid("\"level\" is the feature level that is confirmed, from 1 on; the status says which is possible.")
            : null,
        ClusterRequest.RequestOneofCase.ReportInstance => CheckReport(request.ReportInstance),
        ClusterRequest.RequestOneofCase.FindInstances => ResourceName.PrefixProblem(request.FindInstances.Prefix) is { } problem
            ? Invalid(problem)
            : null,
        _ => Invalid("The request asks for nothing that this version knows."),
    };

    /// <summary>Silos keep these in memory.</summary>
    private static (ErrorCode, string)? CheckReport(ReportInstance report)
    {
        if (ResourceName.PrefixProblem(report.Prefix) is { } problem)
            return Invalid(problem);
        if (report.Instance.Length is 0 or > Limits.LabelBytesMax || report.Labels.Count > ReportedLabelsMax || report.Checked.Count > ReportedChecksMax
            || report.Releases.Count > ReportedChecksMax)
        {
            return Invalid("The report lacks its instance, or says too much.");
        }
        IEnumerable<string> texts =
            [report.Instance, report.Name, .. report.Labels, .. report.Checked.Select(one => one.Id), .. report.Releases.SelectMany(one => new[] { one.Id, one.Key })];
        return texts.Select(ResourceName.LabelProblem).FirstOrDefault(found => found is not null) is { } label
            ? Invalid(label)
            : report.Checked.Select(one => one.Problem).Concat(report.Releases.Select(one => one.Problem)).Any(text => text.Length > ProblemCharactersMax)
                ? Invalid($"A problem has more than {ProblemCharactersMax} characters.")
                : null;
    }

    private static (ErrorCode, string)? CheckPlace(GrowGroup add)
    {
        if (add.Replaces < 0)
            return Invalid($"{add.Replaces} is no peer id; 0 replaces nobody.");
        if (add.Replaces > 0 && add.Learner)
            return Invalid("A peer that never votes can't take another one's place.");
        return add.Silo.Length > 0 && ResourceName.LabelProblem(add.Silo) is { } problem ? Invalid($"The silo: {problem}") : null;
    }

    private static (ErrorCode, string) Invalid(string message) => (ErrorCode.InvalidRequest, message);
}
