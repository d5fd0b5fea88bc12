using Coordinator.Contracts;

namespace Coordinator.Silo.Http;

/// <summary>
/// Formats the audit log as server-sent events: one for each record, with its number as the id. So a client that reconnects with the
/// last one goes on with the next record.
/// </summary>
internal sealed class AuditEventFormatter : IWatchEventFormatter
{
    private bool _hasBegun;

    public bool IsMidEvent => false;

    /// <summary>Reads the watch that a request asks for. Without a number it begins with the oldest record that is kept.</summary>
    public static Watch ReadWatch(HttpContext context, RequestFields fields)
    {
        if (fields.Has("limit"))
            fields.Refuse(ErrorCode.InvalidRequest, "A watch has no \"limit\": that is for listings.");
        // The last event wins over "after": a browser that reconnects repeats its first parameters.
        long? after = fields.NonNegativeNumber("after");
        if (EventStreams.LastEventId(context, fields) is { } last)
            after = last;
        if (after == long.MaxValue)
            fields.Refuse(ErrorCode.InvalidRequest, "\"after\" is the number of a record, which none has.");
        return new Watch
        {
            Audit = new WatchAudit { FromNumber = after is { } known and < long.MaxValue ? known + 1 : 0 },
            SeenIndex = HttpQueries.SeenIndex(context, fields),
        };
    }

    public IEnumerable<ReadOnlyMemory<byte>> Format(WatchPage page)
    {
        ServerSentEventBuffer text = new();
        if (!_hasBegun || page.Audit.Count == 0)
        {
            long told = (page.Audit.Count > 0 ? page.Audit[0].Number : page.NextAuditNumber) - 1;
            text.AddEvent("progress", told, ResponseJson.Default.ProgressJson, new(Number: told));
        }
        _hasBegun = true;
        foreach (AuditRecord record in page.Audit)
        {
            text.AddEvent("change", record.Number, ResponseJson.Default.AuditRecordJson, AuditRecordJson.Of(record));
            if (!text.HasPiece)
                continue;
            yield return text.TakePiece();
            text.ClearTaken();
        }
        yield return text.TakePiece();
    }
}
