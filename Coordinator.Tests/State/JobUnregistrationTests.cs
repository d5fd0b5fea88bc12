using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Tests.State;

/// <summary>Tests how a session ends its registration for a job.</summary>
public sealed class JobUnregistrationTests
{
    [Theory]
    [InlineData(FeatureLevels.JobUnregistration, ErrorCode.Ok, ErrorCode.Ok)]
    [InlineData(FeatureLevels.JobUnregistration - 1, ErrorCode.InvalidRequest, ErrorCode.ScheduleReplaced)]
    public void Unregistering_releases_the_schedule_only_at_its_feature_level(int level, ErrorCode unregistered, ErrorCode restored)
    {
        JobGroup jobs = new(new StateGroup(CoordinationState.Create(StateSettings.Default, StateGroup.Membership(), 1, new Term(1), featureLevel: level)));
        long old = jobs.Follow("A"), next = jobs.Follow("B");
        Command unregister = new() { SessionId = next, PutJob = new PutJob { Name = JobGroup.Job, Unregister = true } };
        Assert.Equal(FeatureLevels.JobUnregistration, FeatureLevels.Required(unregister));

        // A repeated request has the same result.
        Assert.Equal(unregistered, jobs.Log.Apply(unregister.Clone()).Result.Error);
        Assert.Equal(unregistered, jobs.Log.Apply(unregister.Clone()).Result.Error);
        Assert.Equal(restored, jobs.Copy().Put(old, "A").Result.Error);
    }
}
