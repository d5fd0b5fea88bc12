using Coordinator.Contracts;

namespace Coordinator.Silo.Links;

/// <summary>
/// How many forwarded requests are open in one direction of a link. Those that wait for something have a limit of their own:
/// thousands of them must not keep out the keep-alives and releases for which they wait. Thread-safe.
/// </summary>
internal sealed class ForwardLimits(LinkOptions options)
{
    private int _requests;
    private int _waits;

    public static bool Waits(ForwardedRequest request) => request.RequestCase switch
    {
        ForwardedRequest.RequestOneofCase.Watch or ForwardedRequest.RequestOneofCase.SessionWatch => true,
        ForwardedRequest.RequestOneofCase.Command => request.Command.AcquireLock is { WaitUs: not 0 },
        _ => false,
    };

    /// <returns>False: there are as many as there may be.</returns>
    public bool TryEnter(bool waits)
    {
        if (waits ? Interlocked.Increment(ref _waits) <= options.OpenWaitsMax : Interlocked.Increment(ref _requests) <= options.OpenRequestsMax)
            return true;
        Leave(waits);
        return false;
    }

    public void Leave(bool waits)
    {
        if (waits)
            Interlocked.Decrement(ref _waits);
        else
            Interlocked.Decrement(ref _requests);
    }
}
