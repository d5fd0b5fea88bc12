using System.Net;
using System.Text.Json;
using Coordinator.Contracts;
using Coordinator.Tests.Server;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace Coordinator.Tests.Fuzz;

/// <summary>The invariants that every response must satisfy, regardless of the request.</summary>
internal static class FuzzRules
{
    // The statuses that Kestrel returns without a body, before the request reaches Coordinator
    // (docs/reference/http.md).
    private static readonly HttpStatusCode[] OfTheServer =
    [
        HttpStatusCode.BadRequest, HttpStatusCode.RequestUriTooLong, HttpStatusCode.RequestHeaderFieldsTooLarge,
        HttpStatusCode.HttpVersionNotSupported, HttpStatusCode.MethodNotAllowed,
    ];

    public static void Check(HttpReply response, bool isHead)
    {
        if ((int)response.Status < 400)
            return;
        if (!response.Headers.ContainsKey("Content-Type"))
        {
            if (response.Body.Length > 0 || !OfTheServer.Contains(response.Status))
                throw new FuzzFinding($"{(int)response.Status} without problem details: {response.Text}");
            return;
        }
        if (response.Headers["Content-Type"] != "application/problem+json")
            throw new FuzzFinding($"{(int)response.Status} is {response.Headers["Content-Type"]}");
        if (!isHead)
            CheckProblem(response);
    }

    /// <summary>
    /// Checks that every error code in a frame, at any depth, is a code that a client is allowed to see.
    /// </summary>
    public static void Check(IMessage message)
    {
        foreach (FieldDescriptor field in message.Descriptor.Fields.InDeclarationOrder())
        {
            if (field.IsRepeated || field.Accessor.GetValue(message) is not { } value)
                continue;
            if (value is IMessage inner)
                Check(inner);
            else if (value is ErrorCode code && (code == ErrorCode.Internal || !Enum.IsDefined(code)))
                throw new FuzzFinding($"A frame with the code {code}: {message}");
        }
    }

    private static void CheckProblem(HttpReply response)
    {
        JsonElement problem = response.Json;
        string code = problem.GetProperty("code").GetString()!;
        if (!Enum.TryParse(code, out ErrorCode known) || known is ErrorCode.Internal or ErrorCode.Ok)
            throw new FuzzFinding($"{(int)response.Status} with the code {code}: {response.Text}");
        if (problem.GetProperty("status").GetInt32() != (int)response.Status || problem.GetProperty("detail").GetString() is null or "")
            throw new FuzzFinding($"{(int)response.Status} has problem details with a different status or no detail text: {response.Text}");
    }
}
