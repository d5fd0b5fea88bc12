using Coordinator.Raft.Tracker;

namespace Coordinator.Raft.Core;

/// <summary>
/// Leadership transfer (thesis §3.10). The leader brings the successor up to date and then instructs it to campaign
/// immediately. The leader accepts no proposals in the meantime, and aborts the transfer after an election timeout.
/// </summary>
internal sealed partial class RaftCore
{
    /// <summary>
    /// The target of the current leadership transfer, or <see cref="PeerId.None"/> if no transfer is in progress.
    /// </summary>
    public PeerId LeadTransferee { get; private set; }

    private void HandleTransfer(PeerId transferee, FollowerProgress progress)
    {
        if (progress.IsLearner || transferee == LeadTransferee)
        {
            return;
        }

        // A new request replaces the current transfer. A request that names this peer cancels it.
        LeadTransferee = PeerId.None;
        if (transferee == Id)
        {
            return;
        }

        _trace?.Invoke($"{Id} transfers leadership at term {Term} to {transferee}");
        _election.Restart();
        LeadTransferee = transferee;
        if (progress.Match == Log.LastIndex)
        {
            SendTimeoutNow(transferee);
        }
        else
        {
            SendAppend(transferee, progress);
        }
    }

    private void SendTimeoutNow(PeerId to) =>
        Send(new Message { Type = MessageType.TimeoutNow, To = to, From = Id, Term = Term });
}
