using System.Collections.Concurrent;
using Coordinator.Client;
using Coordinator.Contracts;
using Microsoft.Extensions.Logging;

namespace Coordinator.Hosting;

/// <summary>
/// Registers jobs with the cluster and tracks their state, with one watch for each Raft group that contains jobs. This
/// class is thread-safe.
/// </summary>
internal sealed class JobFollowers(TimeProvider time, ILogger log, JobEventLogger news)
{
    private readonly ConcurrentDictionary<(CoordinatorJobs, int), GroupFollower> _groups = new();
    private readonly ConcurrentDictionary<JobState, GroupFollower> _ofJobs = new();

    /// <summary>
    /// Returns whether a job is registered and its state is being watched. Returns <see langword="false"/> if the job
    /// must be registered again. That is necessary when the job's session has ended or the cluster's state for the job
    /// must be corrected.
    /// </summary>
    public bool IsFollowing(JobState state) =>
        _ofJobs.TryGetValue(state, out GroupFollower? follower) && follower.IsFollowing(state) && !state.NeedsRegistration(time.GetUtcNow());

    /// <summary>Registers a job and starts watching its state.</summary>
    /// <param name="stopping">Cancels the registration and also ends the watch.</param>
    public async Task FollowAsync(CoordinatorJobs jobs, JobState state, CancellationToken stopping)
    {
        int group = await jobs.GroupOfAsync(state.Name, stopping);
        GroupFollower follower = _groups.GetOrAdd((jobs, group), _ => new GroupFollower(jobs, group, time, log, news));
        _ofJobs[state] = follower;
        state.Use(follower.Clock);
        PutJob put = new()
        {
            Name = state.Name,
            Schedule = state.Schedule.Text,
            NextDueUnixMs = state.Schedule.After(time.GetUtcNow())?.ToUnixTimeMilliseconds() ?? 0,
        };
        follower.Expect(state);
        state.Putting(time.GetUtcNow());
        try
        {
            follower.Follow(state, await jobs.FollowAsync(put, stopping), stopping);
        }
        catch
        {
            state.PutFailed();
            throw;
        }
    }
}
