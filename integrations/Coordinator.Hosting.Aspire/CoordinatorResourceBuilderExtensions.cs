using Aspire.Hosting.ApplicationModel;

namespace Aspire.Hosting;

/// <summary>
/// Provides extension methods that add Coordinator to an Aspire application and connect projects to it.
/// </summary>
public static class CoordinatorResourceBuilderExtensions
{
    private const string Image = "coordinator";
    private const string DataFolder = "/data";

    /// <summary>Adds a Coordinator server that runs in a container.</summary>
    /// <remarks>
    /// The default image is the local image <c>coordinator:latest</c>, which you build with <c>docker build -t
    /// coordinator .</c> in the Coordinator repository. Use <c>WithImage</c>, <c>WithImageTag</c> and
    /// <c>WithImageRegistry</c> to select another image.
    /// </remarks>
    /// <param name="builder">The application builder.</param>
    /// <param name="name">The name of the resource.</param>
    /// <param name="port">The host port, or <see langword="null"/> to use any free port.</param>
    /// <param name="token">
    /// The operator token, which must have at least 20 characters. If <see langword="null"/>, a token is generated and
    /// stored in the application's user secrets.
    /// </param>
    /// <returns>The builder of the new resource.</returns>
    public static IResourceBuilder<CoordinatorResource> AddCoordinator(
        this IDistributedApplicationBuilder builder, [ResourceName] string name, int? port = null, IResourceBuilder<ParameterResource>? token = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.AddResource(new CoordinatorResource(name, TokenFor(builder, name, token)))
            .WithImage(Image, "latest")
            .WithHttpEndpoint(port, targetPort: 8080, ICoordinatorResource.EndpointName)
            .WithEnvironment("Coordinator__Listen", "http://*:8080")
            // The container's port is published only to the local machine, and other containers reach it by name.
            .WithEnvironment("Coordinator__AllowInsecure", "true")
            .AsSilo();
    }

    /// <summary>
    /// Adds a Coordinator server that runs as a local process. The machine needs .NET and PostgreSQL 14 or later, but
    /// no container image.
    /// </summary>
    /// <param name="builder">The application builder.</param>
    /// <param name="name">The name of the resource.</param>
    /// <param name="program">
    /// The path of Coordinator.Silo.dll, Coordinator.Silo.csproj or a published executable, relative to the AppHost
    /// directory.
    /// </param>
    /// <param name="dataFolder">
    /// The data directory, or <see langword="null"/> to use a directory under the AppHost's <c>obj</c> directory.
    /// </param>
    /// <param name="port">The host port, or <see langword="null"/> to use any free port.</param>
    /// <param name="token">
    /// The operator token, which must have at least 20 characters. If <see langword="null"/>, a token is generated and
    /// stored in the application's user secrets.
    /// </param>
    /// <returns>The builder of the new resource.</returns>
    public static IResourceBuilder<CoordinatorProgramResource> AddCoordinatorProgram(
        this IDistributedApplicationBuilder builder, [ResourceName] string name, string program, string? dataFolder = null,
        int? port = null, IResourceBuilder<ParameterResource>? token = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(program);
        string path = Path.GetFullPath(program, builder.AppHostDirectory);
        (string command, string[] arguments) = Path.GetExtension(path).ToUpperInvariant() switch
        {
            ".DLL" => ("dotnet", [path]),
            ".CSPROJ" => ("dotnet", ["run", "--project", path, "--"]),
            _ => (path, Array.Empty<string>()),
        };
        string data = Path.GetFullPath(dataFolder ?? Path.Combine("obj", name), builder.AppHostDirectory);
        IResourceBuilder<CoordinatorProgramResource> silo = builder
            .AddResource(new CoordinatorProgramResource(name, command, builder.AppHostDirectory, TokenFor(builder, name, token)))
            .WithArgs(arguments)
            .WithHttpEndpoint(port, name: ICoordinatorResource.EndpointName)
            .WithEnvironment("Coordinator__DataFolder", data)
            .AsSilo();
        EndpointReferenceExpression listening = ((ICoordinatorResource)silo.Resource).Endpoint.Property(EndpointProperty.TargetPort);
        return silo.WithEnvironment("Coordinator__Listen", ReferenceExpression.Create($"http://127.0.0.1:{listening}"));
    }

    /// <summary>Stores the server's data in a named volume that outlives the container.</summary>
    /// <param name="builder">The resource builder.</param>
    /// <param name="name">
    /// The name of the volume, or <see langword="null"/> to generate one from the application and resource names.
    /// </param>
    /// <returns>The builder, so that calls can be chained.</returns>
    public static IResourceBuilder<CoordinatorResource> WithDataVolume(this IResourceBuilder<CoordinatorResource> builder, string? name = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.WithVolume(name ?? VolumeNameGenerator.Generate(builder, "data"), DataFolder);
    }

    /// <summary>Stores the server's data in a directory on the host.</summary>
    /// <param name="builder">The resource builder.</param>
    /// <param name="source">The directory on the host.</param>
    /// <returns>The builder, so that calls can be chained.</returns>
    public static IResourceBuilder<CoordinatorResource> WithDataBindMount(this IResourceBuilder<CoordinatorResource> builder, string source)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.WithBindMount(source, DataFolder);
    }

    /// <summary>
    /// Passes the cluster's address and token to a resource, as the settings that the Coordinator.Hosting and
    /// Coordinator.Configuration packages read.
    /// </summary>
    /// <typeparam name="T">The type of the resource that uses Coordinator.</typeparam>
    /// <param name="builder">The builder of that resource.</param>
    /// <param name="coordinator">The Coordinator resource.</param>
    /// <param name="section">
    /// The configuration section for the settings. Use a different section for each cluster.
    /// </param>
    /// <returns>The builder, so that calls can be chained.</returns>
    public static IResourceBuilder<T> WithReference<T>(
        this IResourceBuilder<T> builder, IResourceBuilder<ICoordinatorResource> coordinator, string section = "Coordinator")
        where T : IResourceWithEnvironment
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(coordinator);
        ArgumentException.ThrowIfNullOrWhiteSpace(section);
        string prefix = section.Replace(":", "__", StringComparison.Ordinal);
        return builder
            .WithEnvironment($"{prefix}__Endpoints", coordinator.Resource.Endpoint)
            .WithEnvironment(context => context.EnvironmentVariables[$"{prefix}__Token"] = coordinator.Resource.Token)
            .WithReferenceRelationship(coordinator);
    }

    /// <summary>Applies the server settings that are common to containers and local processes.</summary>
    private static IResourceBuilder<T> AsSilo<T>(this IResourceBuilder<T> builder)
        where T : ICoordinatorResource, IResourceWithArgs
    {
        builder
            .WithEnvironment("Coordinator__RequireAuthentication", "true")
            .WithEnvironment(context => context.EnvironmentVariables["Coordinator__AllowedHosts"] = string.Join(',', HostsOf(builder.Resource)))
            .WithEnvironment(context => context.EnvironmentVariables["Coordinator__OperatorToken"] = builder.Resource.Token)
            // This is the only silo, so no other silo needs to reach it.
            .WithEnvironment("Coordinator__Orleans__Endpoint", "127.0.0.1")
            .WithEnvironment("Coordinator__Orleans__Tls", "None")
            .WithHttpHealthCheck("/health/ready", endpointName: ICoordinatorResource.EndpointName);
#pragma warning disable ASPIRECERTIFICATES001 // Aspire may still change how certificates are given; nothing of it shows here.
        return builder
            // TLS is off by default, because only the local machine can reach the server. Use WithHttpsCertificate or
            // WithHttpsDeveloperCertificate to enable it.
            .WithoutHttpsCertificate()
            .WithHttpsCertificateConfiguration(certificate =>
            {
                certificate.EnvironmentVariables["Coordinator__Certificate__File"] = certificate.CertificatePath;
                certificate.EnvironmentVariables["Coordinator__Certificate__Key"] = certificate.KeyPath;
                if (certificate.Password is { } password)
                    certificate.EnvironmentVariables["Coordinator__Certificate__Password"] = password;
                return Task.CompletedTask;
            })
            .SubscribeHttpsEndpointsUpdate(_ =>
                builder.WithEndpoint(ICoordinatorResource.EndpointName, endpoint => endpoint.UriScheme = "https", createIfNotExists: false));
#pragma warning restore ASPIRECERTIFICATES001
    }

    /// <summary>Returns the host names other than localhost under which Aspire routes callers to the server.</summary>
    private static IEnumerable<string> HostsOf(IResource silo) =>
    [
        // The host names that other containers use to reach the server's container.
        silo.Name, $"{silo.Name}.dev.internal", .. silo.Annotations.OfType<ContainerNetworkAliasAnnotation>().Select(other => other.Alias),
        // The host names that containers use to reach the host machine, through Aspire's tunnel, Docker or Podman.
        KnownHostNames.DefaultContainerTunnelHostName, KnownHostNames.DockerDesktopHostBridge, "host.containers.internal",
        // The host names in the links of the Aspire dashboard.
        "*.dev.localhost",
    ];

    private static ParameterResource TokenFor(IDistributedApplicationBuilder builder, string name, IResourceBuilder<ParameterResource>? token) =>
        token?.Resource ?? ParameterResourceBuilderExtensions.CreateDefaultPasswordParameter(
            builder, $"{name}-token", special: false, minLower: 1, minUpper: 1, minNumeric: 1);
}
