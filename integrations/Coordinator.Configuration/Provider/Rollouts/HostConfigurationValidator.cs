using System.Runtime.CompilerServices;
using Coordinator.Client;
using Coordinator.Client.Secrets;
using Coordinator.Configuration.Provider.Flags;
using Coordinator.Contracts;
using Coordinator.Settings.Rollouts;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Configuration.Provider.Rollouts;

/// <summary>
/// Validates the whole configuration that a change would give one host, across all of its Coordinator sources. The
/// sources share this object, so each draft is validated once. This class is thread-safe.
/// </summary>
internal sealed class HostConfigurationValidator(
    OptionsValidationRunner options, ApplicationFeatureFlags? flags, IReadOnlyList<IRolloutTarget> sources, IConfiguration? settings, ILogger? log)
{
    /// <summary>More problems would not fit in a report.</summary>
    public const int MaxProblems = 50;

    private static readonly TimeSpan ReloadTimeout = TimeSpan.FromSeconds(1);
    private static readonly ConditionalWeakTable<IHost, HostConfigurationValidator> OfHosts = [];

    private readonly Lock _gate = new();
    private readonly OrderedDictionary<string, Task<ValidationResult>> _drafts = new(StringComparer.Ordinal);

    public static HostConfigurationValidator Of(IHost host, HostIntegrationServices hook) => OfHosts.GetValue(
        host, _ => new HostConfigurationValidator(
            new OptionsValidationRunner(host.Services, hook), ApplicationFeatureFlags.Of(host.Services),
            [.. HostIntegrationServices.AllIn(host).Select(one => one.Source)], host.Services.GetService<IConfiguration>(),
            host.Services.GetService<ILoggerFactory>()?.CreateLogger(ConfigurationProviderLogMessages.Category)));

    /// <summary>Validates a draft or rollout.</summary>
    /// <param name="clusterId">The cluster that stores the change. Sources of other clusters are unaffected.</param>
    public Task<ValidationResult> ValidateAsync(InstanceRolloutAction.Validate step, string clusterId, CancellationToken stopping)
    {
        lock (_gate)
        {
            // A rollout has the ID of its first draft, but is validated against later settings.
            if (step.Live is null && _drafts.TryGetValue(step.Rollout.Id, out Task<ValidationResult>? known) && !known.IsFaulted && !known.IsCanceled)
                return known;
            if (_drafts.Count > ClusterRules.ReportedChecksMax)
                _drafts.RemoveAt(0);
            return _drafts[step.Rollout.Id] = Task.Run(() => RunAsync(step, [.. sources.Where(source => source.ClusterId == clusterId)], stopping), stopping);
        }
    }

    private async Task<ValidationResult> RunAsync(InstanceRolloutAction.Validate step, IRolloutTarget[] affected, CancellationToken stopping)
    {
        IReadOnlyList<RolloutSettingChange> changes = step.Rollout.WholeChanges ?? (affected.Length == 1
            ? step.Rollout.Changes
            : [.. (await Task.WhenAll(affected.Select(source => source.ReadDraftAsync(step.Rollout.Id, stopping))).ConfigureAwait(false))
                .Prepend(step.Rollout.Changes).SelectMany(part => part).DistinctBy(change => change.Key)]);
        ConfigurationSourcePreview[] previews = await PreviewAsync(reload: false, stopping).ConfigureAwait(false);
        ValidationResult result = await EvaluateAsync(previews, changes).ConfigureAwait(false);
        if (result.Problem is null || step.Live is not null)
            return result;
        // A draft can arrive before an earlier change that makes it valid. The cluster detects an outdated acceptance,
        // but a rejection must be confirmed here.
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        limit.CancelAfter(ReloadTimeout);
        try
        {
            ConfigurationSourcePreview[] latest = await PreviewAsync(reload: true, limit.Token).ConfigureAwait(false);
            return latest.Zip(previews).All(pair => pair.First.HasSameKeys(pair.Second)) ? result : await EvaluateAsync(latest, changes).ConfigureAwait(false);
        }
        // The rejection is correct for the settings that the instance uses.
        catch (Exception e) when (e is CoordinatorException or TimeoutException or OperationCanceledException)
        {
            return result;
        }

        Task<ConfigurationSourcePreview[]> PreviewAsync(bool reload, CancellationToken cancellationToken) =>
            Task.WhenAll(affected.Select(source => source.PreviewAsync(changes, reload, cancellationToken)));
    }

    private async Task<ValidationResult> EvaluateAsync(ConfigurationSourcePreview[] previews, IReadOnlyList<RolloutSettingChange> changes)
    {
        if (previews.Select(preview => preview.Unreadable).FirstOrDefault(text => text is not null) is { } unreadable)
            return new ValidationResult(ValidationErrorRedactor.RedactQuotes(unreadable));

        IReadOnlyList<OptionsProblem> after = await options.FindProblemsAsync(previews, source => source.After).ConfigureAwait(false);

        // A problem that exists without the changes causes only a warning, so that a repair can take several steps.
        // The current settings also show whether the options read an item that the changes delete.
        bool needsComparison = after.Count > 0 || !previews.All(preview => preview.HasReadAllChanges);
        IReadOnlyList<OptionsProblem> before = needsComparison ? await options.FindProblemsAsync(previews, source => source.Before).ConfigureAwait(false) : [];

        IEnumerable<string> secrets = SecretRedactor.SecretsOf(settings, log)
            .Concat(sources.SelectMany(source => source.Secrets)).Concat(previews.SelectMany(preview => preview.Before.Secrets.Value));
        (IReadOnlyList<string> addedToFlags, IReadOnlyList<string> remainingInFlags) = flags is null
            ? ([], [])
            : new FeatureFlagDraftValidator(flags, text => ValidationErrorRedactor.Redact(text, changes, secrets)).Validate(settings, previews);
        string problem = Describe(after.Except(before), addedToFlags);
        return problem.Length > 0 ? new ValidationResult(problem) : new ValidationResult
        {
            Remaining = Describe(after.Where(one => one.ReadsSettings).Distinct(), remainingInFlags),
            Sources = [.. previews.Select(preview => preview.Version).Where(version => version.Sections.Count > 0)],
            Hidden = LaterSourceFinder.Find(settings, previews),
            Uses = previews.SelectMany(preview => preview.Uses).GroupBy(one => one.Key, one => one.Use).ToDictionary(uses => uses.Key, uses => uses.Max()),
        };

        string Describe(IEnumerable<OptionsProblem> problems, IEnumerable<string> ofFlags) => string.Join(' ', problems
            .Select(one => $"{one.Option}: {ValidationErrorRedactor.Redact(one.Problem, changes, secrets)}").Concat(ofFlags).Take(MaxProblems));
    }
}
