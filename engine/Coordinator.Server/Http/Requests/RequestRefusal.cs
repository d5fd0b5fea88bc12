using Coordinator.Contracts;

namespace Coordinator.Silo.Http;

/// <summary>Why a request is refused: a stable code and words for a person.</summary>
internal sealed record RequestRefusal(ErrorCode Code, string Message);
