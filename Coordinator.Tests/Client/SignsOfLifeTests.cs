using Coordinator.Client.Connection;

namespace Coordinator.Tests.Client;

public sealed class SignsOfLifeTests
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);
    private readonly ConnectionLiveness _life = new(Interval, Interval, TimeSpan.Zero);

    [Fact]
    public void With_a_response_pending_the_server_is_declared_dead_after_just_over_a_second_of_silence()
    {
        _life.Sent(Ms(1000));
        Assert.Equal((LivenessAction.None, Ms(250)), _life.Check(Ms(1000)));
        Assert.Equal((LivenessAction.Ask, Ms(1000)), _life.Check(Ms(1250)));
        Assert.Equal((LivenessAction.None, Ms(1)), _life.Check(Ms(2249)));
        Assert.Equal(LivenessAction.Dead, _life.Check(Ms(2250)).Sign);
    }

    [Fact]
    public void During_a_lock_wait_the_server_is_pinged_once_and_then_only_at_the_normal_interval()
    {
        _life.Sent(Ms(0));
        Assert.Equal(LivenessAction.Ask, _life.Check(Ms(250)).Sign);
        _life.Heard(Ms(251));
        Assert.Equal((LivenessAction.None, Interval - Ms(9)), _life.Check(Ms(260)));
    }

    [Fact]
    public void Sending_more_data_does_not_postpone_the_detection_of_a_dead_server()
    {
        _life.Sent(Ms(0));
        _life.Sent(Ms(200));
        Assert.Equal(LivenessAction.Ask, _life.Check(Ms(250)).Sign);
        _life.Sent(Ms(1200));
        Assert.Equal(LivenessAction.Dead, _life.Check(Ms(1250)).Sign);
    }

    [Fact]
    public void A_server_that_reads_slowly_counts_as_alive_and_gets_more_time_to_respond()
    {
        _life.Sent(Ms(0));
        _life.Took(Ms(200));
        Assert.Equal((LivenessAction.Ask, Interval), _life.Check(Ms(250)));
        _life.Took(Ms(4000));
        Assert.Equal(LivenessAction.None, _life.Check(Ms(5500)).Sign);
        Assert.Equal(LivenessAction.Dead, _life.Check(Ms(9000)).Sign);
    }

    [Fact]
    public void An_idle_connection_uses_the_normal_ping_interval_and_ping_timeout()
    {
        Assert.Equal((LivenessAction.None, Interval), _life.Check(Ms(0)));
        Assert.Equal((LivenessAction.Ask, Interval), _life.Check(Ms(5000)));
        Assert.Equal((LivenessAction.None, Ms(1)), _life.Check(Ms(9999)));
        Assert.Equal(LivenessAction.Dead, _life.Check(Ms(10000)).Sign);
    }

    [Fact]
    public void A_client_that_was_paused_reads_pending_data_before_it_declares_the_server_dead()
    {
        _life.Sent(Ms(0));
        Assert.Equal((LivenessAction.Ask, Ms(1000)), _life.Check(Ms(250)));
        // The client was paused for a minute, so the response may have arrived long ago.
        Assert.Equal((LivenessAction.None, Ms(1000)), _life.Check(Ms(60_000)));
        Assert.Equal(LivenessAction.Dead, _life.Check(Ms(61_000)).Sign);
    }

    [Fact]
    public void Without_a_timeout_the_client_sends_periodic_heartbeats_and_never_pings()
    {
        ConnectionLiveness life = new(Interval, Timeout.InfiniteTimeSpan, TimeSpan.Zero);
        life.Sent(Ms(0));
        Assert.Equal((LivenessAction.None, Interval), life.Check(Ms(0)));
        Assert.Equal((LivenessAction.Tell, Interval), life.Check(Ms(5000)));
        Assert.Equal((LivenessAction.None, Interval - Ms(1)), life.Check(Ms(5001)));
    }

    [Fact]
    public void A_zero_interval_disables_liveness_checks()
    {
        ConnectionLiveness life = new(TimeSpan.Zero, Interval, TimeSpan.Zero);
        life.Sent(Ms(0));
        Assert.Equal((LivenessAction.None, Timeout.InfiniteTimeSpan), life.Check(Ms(60_000)));
    }

    private static TimeSpan Ms(int milliseconds) => TimeSpan.FromMilliseconds(milliseconds);
}
