namespace Coordinator.Tests.EndToEnd;

/// <summary>Non-default options for starting a server process.</summary>
internal sealed record SiloStartOptions
{
    /// <summary>The folder of the executable, or <see langword="null"/> to use the build output.</summary>
    public string? ProgramFolder { get; init; }

    /// <summary>A program, with its arguments, that launches the server with exec.</summary>
    public string[] Launcher { get; init; } = [];

    public Dictionary<string, string> Environment { get; init; } = [];

    /// <summary>
    /// Whether to omit <c>--listen</c> and <c>--data</c>. The folder of the <see cref="TestSiloFolder"/> is still the
    /// working directory.
    /// </summary>
    public bool WithoutDefaultArgs { get; init; }

    public bool SharesPostgres { get; init; }

    /// <summary>
    /// The address for readiness checks, or <see langword="null"/> to use the address of the
    /// <see cref="TestSiloFolder"/>.
    /// </summary>
    public Uri? Address { get; init; }

    /// <summary>
    /// The HTTP client for readiness checks, or <see langword="null"/> to use a client that trusts only the system
    /// certificates.
    /// </summary>
    public HttpClient? Http { get; init; }

    public string[] DefaultArgs(TestSiloFolder home) => WithoutDefaultArgs
        ? []
        : ["--listen", $"http://127.0.0.1:{home.Port}", "--data", home.DataFolder];
}
