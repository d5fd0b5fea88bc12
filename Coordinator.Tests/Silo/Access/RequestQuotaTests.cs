using System.Net;
using System.Threading.RateLimiting;
using Coordinator.Contracts;
using Coordinator.Silo.Access;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coordinator.Tests.Silo;

/// <summary>One who asks much leaves the others their time.</summary>
public sealed class RequestQuotaTests
{
    private const int PerSecond = 20;

    [Fact]
    public async Task Whoever_asks_more_than_his_quota_is_refused_and_nobody_else_is()
    {
        await using StateGateway group = new();
        using RequestQuota quota = new(PerSecond);
        CheckedGateway gateway = new([group], new(), NullLogger.Instance, refusals: null, quota);
        Caller greedy = CallerOf("greedy"), modest = CallerOf("modest");

        List<QueryAnswer> answers = [];
        while (answers.Count < 10 * PerSecond)
            answers.Add(await AskAsync(gateway, greedy));
        QueryAnswer refused = answers.Last(answer => answer.Error == ErrorCode.Overloaded);
        Assert.Contains("greedy", refused.Message, StringComparison.Ordinal);
        Assert.All(answers.Take(PerSecond), answer => Assert.Equal(ErrorCode.KeyNotFound, answer.Error));
        Assert.Equal(ErrorCode.KeyNotFound, (await AskAsync(gateway, modest)).Error);

        // Filled again after a while.
        using CancellationTokenSource patience = new(TimeSpan.FromSeconds(30));
        while ((await AskAsync(gateway, greedy)).Error == ErrorCode.Overloaded)
            await Task.Delay(50, patience.Token);
    }

    [Fact]
    public void Whatever_the_quota_is_as_much_comes_in_a_second_in_steps_of_a_tenth_or_so()
    {
        foreach (int perSecond in Enumerable.Range(1, 1000))
        {
            TokenBucketRateLimiterOptions bucket = RequestQuota.BucketOf(perSecond);
            Assert.Equal(perSecond, bucket.TokensPerPeriod / bucket.ReplenishmentPeriod.TotalSeconds, perSecond * 0.001);
            Assert.True(bucket.TokensPerPeriod == 1 || bucket.ReplenishmentPeriod <= TimeSpan.FromSeconds(0.1), $"{perSecond}");
        }
    }

    [Fact]
    public async Task What_gives_something_back_is_never_refused_by_it()
    {
        await using StateGateway group = new();
        using RequestQuota quota = new(1);
        CheckedGateway gateway = new([group], new(), NullLogger.Instance, refusals: null, quota);
        Caller caller = CallerOf("greedy");

        for (int i = 0; i < 20; i++)
        {
            Command release = new() { SessionId = 1, RequestId = 1, ReleaseLock = new ReleaseLock { Name = "a", Token = 1 } };
            CommandAnswer answer = await gateway.ExecuteAsync(0, release, caller, CancellationToken.None);
            Assert.NotEqual(ErrorCode.Overloaded, answer.Result.Error);
        }
    }

    [Fact]
    public async Task Over_HTTP_the_refusal_says_when_to_try_again()
    {
        await using HttpTestSilo silo = await HttpTestSilo.StartAsync(options => options.RequestsPerSecondMax = 1);
        HttpAnswer answer;
        do
            answer = await silo.SendAsync("GET", "/v1/config/a");
        while (answer.Status != HttpStatusCode.ServiceUnavailable);
        Assert.Equal("1", answer.Headers["Retry-After"]);
        Assert.Contains("127.0.0.1", answer.Text, StringComparison.Ordinal);
    }

    private static Caller CallerOf(string name) => new(new Identity { Name = name });

    private static Task<QueryAnswer> AskAsync(CheckedGateway gateway, Caller caller) =>
        gateway.QueryAsync(0, new Query { GetConfig = new GetConfig { Key = "a" } }, caller, CancellationToken.None);
}
