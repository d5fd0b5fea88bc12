using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Binds and validates new instances of all options types that come from the application's configuration, without
/// affecting the instances in use. To validate proposed settings, run the check while a <see cref="SettingsView"/> with
/// those settings is active.
/// </summary>
internal sealed class OptionsCheck
{
    private readonly IServiceProvider _services;
    private readonly IReadOnlyList<Probe> _probes;

    /// <summary>Creates the check.</summary>
    /// <param name="registered">All service registrations of the application.</param>
    public OptionsCheck(IServiceProvider services, IEnumerable<ServiceDescriptor> registered)
    {
        _services = services;
        _probes =
        [
            .. registered.Select(service => service.ServiceType).Where(IsAboutOptions).Select(type => type.GetGenericArguments()[0]).Distinct()
                .Select(type => (Probe)Activator.CreateInstance(typeof(Probe<>).MakeGenericType(type))!),
        ];
    }

    /// <summary>Returns the validation problems, each with the name of its options type.</summary>
    public async Task<IReadOnlyList<(string Option, string Problem)>> FindProblemsAsync()
    {
        List<(string, string)> problems = [];
        AsyncServiceScope scope = _services.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
        {
            foreach (Probe probe in _probes)
                problems.AddRange(probe.FindProblems(scope.ServiceProvider));
        }
        return problems;
    }

    private static bool IsAboutOptions(Type type) => type is { IsGenericType: true, ContainsGenericParameters: false }
        && (type.GetGenericTypeDefinition() == typeof(IOptionsChangeTokenSource<>) || type.GetGenericTypeDefinition() == typeof(IValidateOptions<>));

    private abstract class Probe
    {
        public abstract IEnumerable<(string Option, string Problem)> FindProblems(IServiceProvider services);
    }

    private sealed class Probe<T> : Probe
        where T : class
    {
        public override IEnumerable<(string Option, string Problem)> FindProblems(IServiceProvider services)
        {
            List<(string, string)> problems = [];
            foreach (string name in NamesIn(services))
            {
                string option = name.Length == 0 ? typeof(T).Name : $"{typeof(T).Name} \"{name}\"";
                try
                {
                    services.GetRequiredService<IOptionsFactory<T>>().Create(name);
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
            }
            return problems;
        }

        private static IEnumerable<string> NamesIn(IServiceProvider services) =>
            services.GetServices<IOptionsChangeTokenSource<T>>().Select(source => source.Name ?? Options.DefaultName).Append(Options.DefaultName).Distinct();
    }
}
