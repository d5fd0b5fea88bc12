using System.Globalization;
using Coordinator.Api.Access;
using Coordinator.Api.Http.Responses;
using Coordinator.Contracts;
using Microsoft.Extensions.Primitives;

namespace Coordinator.Api.Http.Requests;

/// <summary>Executes the queries of HTTP requests.</summary>
internal static class HttpQueryExecutor
{
    /// <summary>
    /// Reads the fields that all queries share, executes the query, and sets the response headers that report the Raft
    /// log position.
    /// </summary>
    /// <param name="showsSecrets">False if the response will not include the values of secret keys.</param>
    /// <returns>The response, or null if an error response has been written.</returns>
    public static async Task<QueryResponse?> ExecuteAsync(
        HttpContext context, ValidatingGateway gateway, Query query, RequestFields fields, bool showsSecrets = true)
    {
        query.Serializable = fields.Choice("consistency", "linearizable", "serializable") == "serializable";
        query.SeenIndex = SeenIndex(context, fields);
        fields.ReadGroup(gateway.Groups);
        if (fields.Validate() is { } rejection)
        {
            await ProblemDetailsWriter.WriteAsync(context, rejection);
            return null;
        }
        QueryResponse response = await ResponseAdmission.QueryAsync(context, gateway, fields.RequestedGroup, query, showsSecrets);
        HttpResponseWriter.SetPositionHeaders(context, response.Position);
        if (response.Error == ErrorCode.Ok)
            return response;
        await ProblemDetailsWriter.WriteAsync(context, response.Error, response.Message, response.LeaderHint);
        return null;
    }

    /// <summary>
    /// Reads the X-Raft-Index request header. A caller can set this header to the log index from an earlier response.
    /// The caller then never reads a state that is older than that response (safety rule 23).
    /// </summary>
    public static long SeenIndex(HttpContext context, RequestFields fields) =>
        TryReadNumber(context.Request.Headers[HttpResponseWriter.IndexHeader], out long? index)
            ? index ?? 0
            : fields.Reject(ErrorCode.InvalidRequest, $"{HttpResponseWriter.IndexHeader} must be an integer: the index from an earlier response.");

    /// <summary>Parses a numeric header.</summary>
    /// <param name="number">The value, or null if the header is missing.</param>
    /// <returns>False if the header is present but is not a single number.</returns>
    public static bool TryReadNumber(StringValues header, out long? number)
    {
        number = null;
        if (header.Count == 0)
            return true;
        bool isNumber = long.TryParse(header, NumberStyles.None, CultureInfo.InvariantCulture, out long value);
        number = value;
        return isNumber;
    }
}
