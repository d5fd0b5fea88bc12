namespace Coordinator.Silo.Http;

/// <summary>
/// A browser's EventSource gives up for good when an answer is no stream. A refusal that is worth a retry is therefore
/// sent as a stream that ends at once, after which EventSource reconnects.
/// </summary>
internal static class EventSourceRetry
{
    /// <summary>
    /// Whether the request comes from an EventSource and the refusal is temporary. A client that accepts other types
    /// too can read a status.
    /// </summary>
    public static bool AppliesTo(HttpRequest request, int status) =>
        status is StatusCodes.Status429TooManyRequests or StatusCodes.Status503ServiceUnavailable
            or StatusCodes.Status504GatewayTimeout
        && HttpMethods.IsGet(request.Method)
        && EventStream.IsWanted(request);

    /// <param name="problem">The problem details, which the page receives as the data of an "error" event.</param>
    public static Task WriteAsync(HttpContext context, ProblemJson problem)
    {
        ServerSentEventBuffer text = new();
        text.Add("retry: 1000\n"u8);
        text.AddEvent("error", id: null, ResponseJson.Default.ProblemJson, problem);
        context.Response.StatusCode = StatusCodes.Status200OK;
        context.Response.ContentType = EventStream.ContentType;
        return Answers.WriteBodyAsync(context, text.TakePiece());
    }
}
