using Coordinator.Client;
using Coordinator.Hosting;
using Microsoft.Extensions.Hosting;

// Start a Coordinator server and several instances of this program. One instance executes each run of the report. Kill
// that instance with kill -9 during a run, and another instance restarts the report. To run the report nightly:
//   dotnet run -- --Jobs:Report:Schedule='0 2 * * *'
HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
builder.Services.AddCoordinatorClient(builder.Configuration.GetSection("Coordinator"));
builder.Services.AddScheduledJob<Report>("samples/report", builder.Configuration.GetSection("Jobs:Report"), job =>
{
    if (job.Schedule.Length == 0)
        job.Schedule = "20s";
    job.OnLostRun = LostRun.StartAgain;
});
await builder.Build().RunAsync();

internal sealed class Report : ScheduledJob
{
    protected override async Task RunAsync(JobRun run, CancellationToken stopping)
    {
        for (int page = 1; page <= 5; page++)
        {
            // This instance could be paused here and lose its lock. Pass the fencing token with each write, so that the
            // store can reject tokens lower than the highest it has seen.
            Console.WriteLine($"Page {page} of the report for {run.ScheduledFor:T}, attempt {run.Attempt}, with token {run.FencingToken}");
            await Task.Delay(TimeSpan.FromSeconds(1), stopping);
        }
    }
}
