namespace Coordinator.Server.Http;

/// <summary>
/// Sends retryable errors to a browser's EventSource as a stream that ends immediately, which makes it reconnect.
/// EventSource gives up permanently on a response that is not a stream.
/// </summary>
internal static class EventSourceRetry
{
    /// <summary>
    /// Returns whether the request comes from an EventSource and the error is transient. A client that also accepts
    /// other content types can handle a status code.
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
