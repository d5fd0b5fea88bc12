#:package WolverineFx.Postgresql@6.64.2
#:package WolverineFx.RuntimeCompilation@6.64.2
#:property PublishAot=false
// One instance of an application that runs a Wolverine agent for each partition, with Wolverine's default settings.
// PartitionsAppProcess.cs describes the arguments and the output. This is a separate program, so that Wolverine's
// dependencies do not affect the other benchmarks.
using System.Diagnostics;
using JasperFx;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Wolverine;
using Wolverine.Postgresql;
using Wolverine.Runtime;
using Wolverine.Runtime.Agents;

HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
builder.UseWolverine(options => options.PersistMessagesWithPostgresql(args[0]));
builder.Services.AddSingleton<IAgentFamily>(new Partitions(int.Parse(args[1])));
using IHost host = builder.Build();
await host.StartAsync();
Console.WriteLine("ready");
await host.WaitForShutdownAsync();

internal sealed class Partitions(int count) : IStaticAgentFamily
{
    private readonly Uri[] _all = [.. Enumerable.Range(0, count).Select(number => new Uri($"partition://orders/{number}"))];

    public string Scheme => "partition";

    public ValueTask<IReadOnlyList<Uri>> AllKnownAgentsAsync() => new(_all);

    public ValueTask<IReadOnlyList<Uri>> SupportedAgentsAsync() => new(_all);

    public ValueTask<IAgent> BuildAgentAsync(Uri uri, IWolverineRuntime runtime) => new(new Partition(uri));

    public ValueTask EvaluateAssignmentsAsync(AssignmentGrid assignments)
    {
        assignments.DistributeEvenly(Scheme);
        return ValueTask.CompletedTask;
    }
}

internal sealed class Partition(Uri uri) : IAgent
{
    public Uri Uri => uri;

    public AgentStatus Status { get; private set; } = AgentStatus.Stopped;

    public Task StartAsync(CancellationToken cancellationToken) => Become(AgentStatus.Running, "start");

    public Task StopAsync(CancellationToken cancellationToken) => Become(AgentStatus.Stopped, "stop");

    private Task Become(AgentStatus status, string word)
    {
        if (Status != status)
            Console.WriteLine($"{word} {uri.Segments[^1]} {Stopwatch.GetTimestamp()}");
        Status = status;
        return Task.CompletedTask;
    }
}
