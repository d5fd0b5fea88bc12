using Coordinator.InApplication;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Upgrade;

/// <summary>An application instance with default options that serves remote clients under /coordinator.</summary>
/// <inheritdoc cref="LoadProgram" path="/remarks"/>
internal static class ServingInstanceProgram
{
    public const string Name = "serving-instance";

    /// <param name="args"><c>CONNECTION_STRING DATA_FOLDER HOST URL</c>.</param>
    /// <param name="register">Adds Coordinator, given the first three arguments.</param>
    public static async Task RunAsync(string[] args, Action<IHostApplicationBuilder, string, string, string> register)
    {
        // The tests' own folder contains the server's appsettings.json, whose options an instance does not know.
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder(new WebApplicationOptions { ContentRootPath = args[1] });
        builder.Logging.AddFilter("Microsoft", LogLevel.Warning).AddFilter("Orleans", LogLevel.Warning);
        builder.Services.AddAuthorization();
        register(builder, args[0], args[1], args[2]);
        await using WebApplication app = builder.Build();
        app.Urls.Add(args[3]);
        app.MapCoordinator().AllowAnonymous();
        await app.StartAsync();
        // The input closes if the test process dies.
        await await Task.WhenAny(app.WaitForShutdownAsync(), Task.Factory.StartNew(
            Console.ReadLine, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default));
    }

    public static void AddCoordinator(IHostApplicationBuilder builder, string connectionString, string folder, string connections)
    {
        builder.Configuration.AddInMemoryCollection([new("ConnectionStrings:shop", connectionString)]);
        builder.AddCoordinator("shop", options => (options.DataFolder, options.Connections) = (folder, Enum.Parse<InstanceConnections>(connections)));
    }
}
