using System.Reflection;
using Coordinator.Configuration.Provider.InvalidValues;
using Coordinator.Contracts.Settings;
using Coordinator.Settings.Values;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace Coordinator.Configuration.Provider.Rollouts;

/// <summary>A validation error of one options instance.</summary>
/// <param name="ReadsSettings">False for unbound options, such as the unused default of named options.</param>
/// <param name="IsDroppedItem">Whether the options can still be created, without an item of a collection.</param>
internal sealed record OptionsProblem(string Option, string Problem, bool ReadsSettings = true, bool IsDroppedItem = false);

/// <summary>
/// Binds and validates new instances of the application's options, under all known names, with a given version of the
/// settings. The instances in use are not affected.
/// </summary>
internal sealed class OptionsValidationRunner(IServiceProvider services, HostIntegrationServices hook)
{
    private static readonly string[] Frameworks = ["Microsoft.", "System.", "Orleans."];

    private readonly ServiceDescriptor[] _registered = [.. hook.Services.Where(OptionsSandbox.Needs)];
    private readonly Type[] _types = [.. hook.Services.Select(service => OptionsOf(service.ServiceType)).OfType<Type>().Distinct()];

    /// <summary>Returns the name of an options instance in its problems.</summary>
    public static string NameOf(Type type, string name) => name.Length == 0 ? type.Name : $"{type.Name} \"{name}\"";

    /// <summary>Returns the validation problems, each with the name of its options.</summary>
    /// <param name="selection">The options to validate, or null for all.</param>
    public async Task<IReadOnlyList<OptionsProblem>> FindProblemsAsync(
        IReadOnlyList<ConfigurationSourcePreview> sources, Func<ConfigurationSourcePreview, MergedSettings> version,
        OptionsReadIndex.Selection? selection = null)
    {
        List<OptionsProblem> problems = [];
        AsyncServiceScope scope = services.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
        {
            foreach (Type type in _types.Where(type => selection?.IncludesAny(type, hook.NamesOf(type)) != false))
            {
                var probe = (Probe)Activator.CreateInstance(typeof(Probe<>).MakeGenericType(type))!;
                SortedSet<string> names = new(hook.NamesOf(type), StringComparer.Ordinal) { Options.DefaultName };
                Record(type.Name, Run(sandbox => names.UnionWith(probe.FindNames(sandbox))), (_, _) => false);
                foreach (string name in names.Where(name => selection?.Includes(type, name) != false))
                {
                    Binding binding = Check(NameOf(type, name), sandbox => probe.Create(sandbox, name), probe.HasValidator(name));
                    selection?.AddReads(type, name, binding.Reads.SelectMany(reads => reads.Paths));
                }
            }
        }

        return problems;

        Binding Check(string option, Action<OptionsSandbox> create, bool hasValidator)
        {
            Binding binding = Run(create);
            HashSet<string> dropped = new(StringComparer.OrdinalIgnoreCase);
            foreach ((string path, Exception? error) in binding.Failures.Where(failure => failure.Value is null || failure.Value != binding.Error))
            {
                // If the options have fewer items without the setting, the application binds the item in its own code.
                if (Run(create, hidden: path) is { Error: null or OptionsValidationException } without && without.Values.ItemCount < binding.Values.ItemCount)
                    continue;

                string item = ItemOf(path);
                dropped.Add(item);
                string reason = error is null ? "It must be an object or a list." : MessageOf(error);
                problems.Add(new(option, $"The item at {item} would be dropped. {reason}", IsDroppedItem: true));
            }

            // The evidence is expensive, and is reported only for the changed settings.
            Record(option, binding, (source, path) => hasValidator && source.ChangedPaths.Contains(path) && IsValidated(source, path));
            return binding;

            bool IsValidated(ConfigurationSourcePreview source, string path)
            {
                // A deleted or empty setting has no value that could reach the options.
                if (source.After.GetValueOrDefault(path) is not { Length: > 0 } value)
                    return true;

                bool isBound = version(source) == source.After && binding.Values.Contains(path, value);
                return isBound && !SettingPath.AncestorsOf(path).Append(path).Any(dropped.Contains);
            }
        }

        void Record(string option, Binding binding, Func<ConfigurationSourcePreview, string, bool> isValidated)
        {
            if (binding.Error is { } error)
            {
                problems.AddRange(((error as OptionsValidationException)?.Failures ?? [MessageOf(error)])
                    .Select(problem => new OptionsProblem(option, problem, binding.Reads.Any(reads => reads.Paths.Any()))));
            }

            foreach ((ConfigurationSourcePreview source, SettingReadTracker reads) in sources.Zip(binding.Reads))
            {
                source.Reads.Add(reads, path => isValidated(source, path));
                if (binding.Error is not null && version(source) == source.After)
                    source.Reads.AddInvalid(reads);
            }
        }

        Binding Run(Action<OptionsSandbox> create, string? hidden = null) => Bind(scope.ServiceProvider, sources, version, create, hidden);
    }

    /// <summary>Binds in a new sandbox, so that the reads include the options that validators inject.</summary>
    private Binding Bind(IServiceProvider application, IReadOnlyList<ConfigurationSourcePreview> sources,
        Func<ConfigurationSourcePreview, MergedSettings> version, Action<OptionsSandbox> create, string? hidden)
    {
        using OptionsSandbox sandbox = new(application, _registered, [.. sources.Select(source => source.View)]);
        using BinderFailureObserver binder = new();
        Binding binding = new([.. sources.Select(_ => new SettingReadTracker(binder, hidden))], sandbox.Bound, binder.Failures);
        List<IDisposable> shown = [.. sources.Zip(binding.Reads, (source, reads) => source.View.Show(version(source), reads))];
        try
        {
            create(sandbox);
            return binding;
        }
        // Any exception from the application's code is a problem, because it would also be thrown at run time.
        catch (Exception e)
        {
            return binding with { Error = e };
        }
        finally
        {
            shown.ForEach(view => view.Dispose());
        }
    }

    private static string MessageOf(Exception error) => (error is TargetInvocationException { InnerException: { } inner } ? inner : error).Message;

    /// <summary>Returns the innermost list item that contains a path, or the path itself if it is in no list.</summary>
    private static string ItemOf(string path)
    {
        string[] segments = SettingPath.Split(path);
        return Array.FindLastIndex(segments, BoundOptionsIndex.IsIndex) is >= 0 and var last ? string.Join(':', segments[..(last + 1)]) : path;
    }

    /// <summary>
    /// Returns the options type that a service binds or validates, or null if there is none to check. Frameworks have
    /// many options that are only wired up in code, and those are left out.
    /// </summary>
    private static Type? OptionsOf(Type service)
    {
        if (service is not { IsConstructedGenericType: true, GenericTypeArguments: [{ IsValueType: false } options] })
            return null;
        Type definition = service.GetGenericTypeDefinition();
        bool isConfigured = (definition == typeof(IConfigureOptions<>) || definition == typeof(IPostConfigureOptions<>))
            && !Frameworks.Any(framework => options.FullName?.StartsWith(framework, StringComparison.Ordinal) == true);
        return isConfigured || definition == typeof(IOptionsChangeTokenSource<>) || definition == typeof(IValidateOptions<>) ? options : null;
    }

    private sealed record Binding(SettingReadTracker[] Reads, List<object> Bound, IReadOnlyDictionary<string, Exception?> Failures, Exception? Error = null)
    {
        public BoundOptionsIndex Values => field ??= new BoundOptionsIndex(Bound, Reads.SelectMany(reads => reads.Paths));
    }

    private abstract class Probe
    {
        protected string?[] ValidatedNames { get; set; } = [];

        /// <summary>Returns the names that the registrations of the options have, and finds their validators.</summary>
        public abstract IEnumerable<string> FindNames(IServiceProvider sandbox);

        public abstract void Create(OptionsSandbox sandbox, string name);

        public bool HasValidator(string name) => Array.Exists(ValidatedNames, validated => validated is null || validated == name);
    }

    private sealed class Probe<T> : Probe
        where T : class
    {
        public override IEnumerable<string> FindNames(IServiceProvider sandbox)
        {
            ValidatedNames = [.. sandbox.GetServices<IValidateOptions<T>>().Select(NameOf)];
            return RegisteredNames(sandbox);
        }

        public override void Create(OptionsSandbox sandbox, string name) => sandbox.Bound.Add(sandbox.GetRequiredService<IOptionsFactory<T>>().Create(name));

        // The named binders and validators of .NET share no interface, but each has a Name property. Null means all.
        private static string? NameOf(object service) => service.GetType().GetProperty("Name", typeof(string))?.GetValue(service) as string;

        private static IEnumerable<string> RegisteredNames(IServiceProvider sandbox) => sandbox.GetServices<IConfigureOptions<T>>()
            .Concat<object>(sandbox.GetServices<IPostConfigureOptions<T>>()).Concat(sandbox.GetServices<IValidateOptions<T>>())
            .Select(NameOf)
            .Concat(sandbox.GetServices<IOptionsChangeTokenSource<T>>().Select(source => source.Name)).OfType<string>();
    }
}
