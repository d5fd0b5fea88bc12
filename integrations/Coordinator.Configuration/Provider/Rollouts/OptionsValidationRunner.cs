using System.Reflection;
using System.Runtime.ExceptionServices;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Binds and validates new instances of the application's options, under all known names, with a given version of the
/// settings. The instances in use are not affected.
/// </summary>
internal sealed class OptionsValidationRunner(IServiceProvider services, HostIntegrationServices hook)
{
    private static readonly string[] Frameworks = ["Microsoft.", "System.", "Orleans."];

    private readonly ServiceDescriptor[] _registered = [.. hook.Services.Where(OptionsSandbox.Needs)];
    private readonly Type[] _types = [.. hook.Services.Select(service => OptionsOf(service.ServiceType)).OfType<Type>().Distinct()];

    /// <summary>Returns the validation problems, each with the name of its options.</summary>
    public async Task<IReadOnlyList<(string Option, string Problem)>> FindProblemsAsync(
        IReadOnlyList<ConfigurationSourcePreview> sources, Func<ConfigurationSourcePreview, MergedSettings> version)
    {
        List<(string, string)> problems = [];
        AsyncServiceScope scope = services.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
        {
            foreach (Type type in _types)
            {
                // Each type has its own sandbox, so that its reads include the options that its validators inject.
                using OptionsSandbox sandbox = new(scope.ServiceProvider, _registered, [.. sources.Select(source => source.View)]);
                var probe = (Probe)Activator.CreateInstance(typeof(Probe<>).MakeGenericType(type))!;
                SortedSet<string> names = new(hook.NamesOf(type), StringComparer.Ordinal) { Options.DefaultName };
                Show(next: 0, () => probe.AddNames(sandbox, names, problems));
                foreach (string name in names)
                    Show(next: 0, () => probe.Check(sandbox, name, problems));
            }
        }
        return problems;

        bool Show(int next, Func<bool> check)
        {
            if (next == sources.Count)
                return check();
            SettingReadTracker reads = new();
            using IDisposable shown = sources[next].View.Show(version(sources[next]), reads);
            bool hasValidator = Show(next + 1, check);
            sources[next].Reads.Add(reads, hasValidator);
            return hasValidator;
        }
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

    private abstract class Probe
    {
        /// <summary>Adds the names that the registrations of the options have.</summary>
        /// <returns>Whether the options have a validator under any name.</returns>
        public abstract bool AddNames(IServiceProvider sandbox, SortedSet<string> names, List<(string, string)> problems);

        /// <summary>Creates the options under one name and adds the problems to a list.</summary>
        /// <returns>Whether the options have a validator under that name.</returns>
        public abstract bool Check(IServiceProvider sandbox, string name, List<(string, string)> problems);
    }

    private sealed class Probe<T> : Probe
        where T : class
    {
        private string?[] _validatedNames = [];

        public override bool AddNames(IServiceProvider sandbox, SortedSet<string> names, List<(string, string)> problems)
        {
            Record(typeof(T).Name, problems, () =>
            {
                names.UnionWith(RegisteredNames(sandbox));
                _validatedNames = [.. sandbox.GetServices<IValidateOptions<T>>().Select(NameOf)];
            });
            return _validatedNames.Length > 0;
        }

        public override bool Check(IServiceProvider sandbox, string name, List<(string, string)> problems)
        {
            Record(name.Length == 0 ? typeof(T).Name : $"{typeof(T).Name} \"{name}\"", problems,
                () => sandbox.GetRequiredService<IOptionsFactory<T>>().Create(name));
            return Array.Exists(_validatedNames, validated => validated is null || validated == name);
        }

        private static void Record(string option, List<(string, string)> problems, Action create)
        {
            int thread = Environment.CurrentManagedThreadId;
            AppDomain.CurrentDomain.FirstChanceException += OnException;
            try
            {
                create();
            }
            catch (OptionsValidationException e)
            {
                problems.AddRange(e.Failures.Select(failure => (option, failure)));
            }
            // Any exception from the application's code is a problem, because it would also be thrown at run time.
            catch (Exception e)
            {
                problems.Add((option, (e is TargetInvocationException { InnerException: { } inner } ? inner : e).Message));
            }
            finally
            {
                AppDomain.CurrentDomain.FirstChanceException -= OnException;
            }

            // The binder catches the conversion error of a list or dictionary item, and silently drops the item.
            void OnException(object? sender, FirstChanceExceptionEventArgs thrown)
            {
                if (Environment.CurrentManagedThreadId == thread && thrown.Exception is InvalidOperationException error
                    && error.Message.StartsWith("Failed to convert configuration value", StringComparison.Ordinal))
                {
                    problems.Add((option, error.Message));
                }
            }
        }

        // The named binders and validators of .NET share no interface, but each has a Name property. Null means all.
        private static string? NameOf(object service) => service.GetType().GetProperty("Name", typeof(string))?.GetValue(service) as string;

        private static IEnumerable<string> RegisteredNames(IServiceProvider sandbox) => sandbox.GetServices<IConfigureOptions<T>>()
            .Concat<object>(sandbox.GetServices<IPostConfigureOptions<T>>()).Concat(sandbox.GetServices<IValidateOptions<T>>())
            .Select(NameOf)
            .Concat(sandbox.GetServices<IOptionsChangeTokenSource<T>>().Select(source => source.Name)).OfType<string>();
    }
}
