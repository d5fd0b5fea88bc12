using System.Text;
using Coordinator.Raft;
using Coordinator.Raft.Membership;
using Coordinator.Raft.Tracker;

namespace Coordinator.Tests.Conformance;

/// <summary>
/// Runs etcd's membership change cases. Each case checks either the resulting configuration and peer progress, or the
/// reason why the change is rejected.
/// </summary>
public sealed class MembershipConformanceTests
{
    internal const string Part = "etcd-raft/confchange";

    public static TheoryData<string> Files() => ConformanceFolder.FilesOf(Part);

    [ConformanceTheory(Part)]
    [MemberData(nameof(Files))]
    public void Every_membership_change_has_the_published_result(string file)
    {
        ProgressTracker tracker = new(maxInflightMessages: 10, maxInflightBytes: 0);
        List<string> wrong = [];
        int step = 0;
        foreach (Directive directive in DirectiveFile.Read(Path.Combine(ConformanceFolder.Of(Part), file)))
        {
            string actual = Apply(directive, tracker, lastIndex: step++);
            if (actual.Trim() != directive.Expected.ReplaceLineEndings("\n").Trim())
            {
                wrong.Add($"{file}:{directive.Line}: expected\n{directive.Expected}got\n{actual}");
            }

            // Restoring from the ConfState must produce the same configuration.
            ProgressTracker restored = new(10, 0);
            MembershipChangeResult again = new MembershipChanger(restored, 1).Restore(tracker.Configuration.ToConfState());
            Assert.Equal(tracker.Configuration, Assert.IsType<MembershipChangeResult.Changed>(again).Configuration);
        }

        Assert.Empty(wrong);
    }

    private static string Apply(Directive directive, ProgressTracker tracker, long lastIndex)
    {
        MembershipChanger changer = new(tracker, lastIndex);
        ConfChangeSingle[] changes = ConfChangeText.Parse(directive.Input);
        MembershipChangeResult outcome = directive.Command switch
        {
            "simple" => changer.Simple(changes),
            "enter-joint" => changer.EnterJoint(directive.Find("autoleave")?.Value == "true", changes),
            "leave-joint" => changer.LeaveJoint(),
            _ => throw new FormatException($"Line {directive.Line}: unknown command {directive.Command}."),
        };
        if (outcome is MembershipChangeResult.Rejected rejected)
        {
            return Text(rejected.Reason);
        }

        MembershipChangeResult.Changed changed = (MembershipChangeResult.Changed)outcome;
        tracker.Switch(changed.Configuration, changed.Peers);
        StringBuilder text = new StringBuilder().Append(TranscriptText.Of(changed.Configuration)).Append('\n');
        for (int i = 0; i < changed.Peers.Count; i++)
        {
            PeerId id = changed.Peers.IdAt(i);
            text.Append(TranscriptText.Of(changed.Peers.At(i).ToStatus(id))).Append('\n');
        }

        return text.ToString();
    }

    private static string Text(MembershipChangeRejectionReason reason) => reason switch
    {
        MembershipChangeRejectionReason.AlreadyJoint => "config is already joint",
        MembershipChangeRejectionReason.NotJoint => "can't leave a non-joint config",
        MembershipChangeRejectionReason.SimpleWhileJoint => "can't apply simple config change in joint config",
        MembershipChangeRejectionReason.NoVoterToJoin => "can't make a zero-voter config joint",
        MembershipChangeRejectionReason.RemovesAllVoters => "removed all voters",
        MembershipChangeRejectionReason.SeveralVotersAtOnce => "more than one voter changed without entering joint config",
        _ => throw new ArgumentOutOfRangeException(nameof(reason), reason, null),
    };
}
