using System.Diagnostics;
using Coordinator.Configuration;
using Coordinator.Tests.Client;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Coordinator.Tests.PackageRuns;

/// <summary>
/// An application that runs as a separate process and reads a setting through <see cref="IOptionsMonitor{TOptions}"/>.
/// It prints the value at startup, on each change (with a timestamp), and for each line of standard input.
/// </summary>
internal static class SettingsFollower
{
    public const string Prefix = "run/settings/";
    public const string Key = $"{Prefix}Run/Value";

    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(30);

    public static UserProcess Start(string silo, string copyFile, TimeSpan? startTimeout = null) =>
        UserProcess.Start("settings", $"{silo}\n{copyFile}\n{startTimeout ?? StartTimeout}");

    public static void Run(string silo, string copyFile, TimeSpan startTimeout)
    {
        // The empty builder ignores the server's appsettings.json, which the build copies to the test directory.
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Configuration.AddInMemoryCollection([KeyValuePair.Create<string, string?>("Coordinator:Endpoints", silo)]);
        builder.Configuration.AddCoordinator(Prefix, options =>
        {
            options.CacheFile = copyFile;
            options.StartTimeout = startTimeout;
        });
        builder.Services.AddOptions<FollowedSettings>().BindConfiguration("Run");
        using IHost host = builder.Build();
        IOptionsMonitor<FollowedSettings> settings = host.Services.GetRequiredService<IOptionsMonitor<FollowedSettings>>();
        settings.OnChange(changed => Console.Out.WriteLine($"changed {changed.Value} {Stopwatch.GetTimestamp()}"));
        host.Start();
        Console.Out.WriteLine($"started {settings.CurrentValue.Value}");
        while (Console.In.ReadLine() is not null)
            Console.Out.WriteLine($"has {settings.CurrentValue.Value}");
    }
}

internal sealed class FollowedSettings
{
    public string Value { get; set; } = "";
}
