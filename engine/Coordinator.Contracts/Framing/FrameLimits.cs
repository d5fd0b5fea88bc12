namespace Coordinator.Contracts.Framing;

/// <summary>Size limits of the wire protocol. Two frames of the maximum size always fit in one message.</summary>
public static class FrameLimits
{
    /// <summary>The size of the little-endian length prefix before each frame.</summary>
    public const int HeaderBytes = sizeof(int);

    /// <summary>
    /// The maximum size of a frame. With its header, such a frame fills half a message. A fragment and any other frame
    /// therefore always fit together, and neither can starve the other.
    /// </summary>
    public const int FrameBytesMax = Limits.FragmentBytesMax - HeaderBytes;

    /// <summary>
    /// The maximum number of data bytes in a fragment, which is the frame size minus the fragment's tags, ID and
    /// lengths.
    /// </summary>
    public const int FragmentDataBytesMax = FrameBytesMax - 32;

    /// <summary>
    /// The maximum overhead that a frame adds to a request for IDs, the group number and the trace context.
    /// </summary>
    public const int EnvelopeBytesMax = 4096;

    /// <summary>
    /// The maximum number of frames that one side sends as fragments concurrently. Additional large frames wait.
    /// </summary>
    public const int InterleavedFramesMax = 4;
}

/// <summary>Limits the amount of data that a receiver reassembles from fragments.</summary>
/// <param name="FrameBytesMax">The maximum size of one frame.</param>
/// <param name="TotalBytesMax">The maximum total size of all incomplete frames on a connection.</param>
public sealed record ReassemblyLimits(int FrameBytesMax, int TotalBytesMax)
{
    /// <summary>Gets the limits for the requests that a silo receives.</summary>
    public static ReassemblyLimits Requests { get; } = new(Limits.RequestBytesMax + FrameLimits.EnvelopeBytesMax, 8 * 1024 * 1024);

    /// <summary>
    /// Gets the limits for the responses that a client receives. They allow for a full list page, one value beyond the
    /// page limit, and all keys and content types.
    /// </summary>
    public static ReassemblyLimits Answers { get; } = new(8 * 1024 * 1024, 32 * 1024 * 1024);
}
