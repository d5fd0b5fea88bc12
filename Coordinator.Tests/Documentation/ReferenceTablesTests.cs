using System.CommandLine;
using System.Globalization;
using System.Reflection;
using System.Text.RegularExpressions;
using Coordinator.Api.Telemetry;
using Coordinator.Client;
using Coordinator.Control;
using Coordinator.Control.Connections;
using Coordinator.Installation.Settings;
using Coordinator.Silo.Hosting.Settings;
using Coordinator.Tests.Telemetry;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Documentation;

/// <summary>Generates the tables of the reference pages from the program. See <see cref="GeneratedSection"/>.</summary>
public sealed partial class ReferenceTablesTests
{
    private const string OptionsPage = "docs/reference/options.md";
    private const string TelemetryPage = "docs/reference/events-and-metrics.md";

    /// <summary>Defaults that depend on the machine or on other options.</summary>
    private static readonly Dictionary<string, string> ComputedDefaults = new()
    {
        ["Cluster:Silos:0:Id"] = "",
        ["Cluster:Silos:0:Link"] = "",
        ["Cluster:Silos:0:Url"] = "",
        ["Orleans:SiloName"] = "machine:process",
        [nameof(CoordinatorClientOptions.ClientName)] = "machine/process",
        [nameof(CoordinatorClientOptions.Endpoints)] = $"`{CoordinatorClientOptions.DefaultEndpoint}`",
        [nameof(CoordinatorClientOptions.TimeProvider)] = "system",
    };

    [Fact]
    public void The_options_page_lists_every_server_option_with_its_flag_and_default()
    {
        string[][] rows =
        [
            .. from option in OptionsReader.Definitions()
               where !option.Key.EndsWith(":0", StringComparison.Ordinal) || option.Key.StartsWith("Orleans:Databases", StringComparison.Ordinal)
               let flag = CommandLine.ShortNames.SingleOrDefault(flag => flag.Value == $"Coordinator:{option.Key}").Key
               let name = option.Key.Replace("Databases:0", "Databases:NAME", StringComparison.Ordinal)
               orderby name.Contains(':', StringComparison.Ordinal), name
               select new[] { flag is null ? $"`{name}`" : $"`{name}`, `{flag}`", DefaultOf(option.Key, option.Value) },
        ];

        new GeneratedSection(OptionsPage, "server options").AssertDescribedRows(["Option", "Default"], rows);
    }

    [Fact]
    public void The_options_page_lists_every_client_option_with_its_default()
    {
        CoordinatorClientOptions defaults = new();
        string[][] rows =
        [
            .. typeof(CoordinatorClientOptions).GetProperties(BindingFlags.Public | BindingFlags.Instance)
                .OrderBy(option => option.Name)
                .Select(option => new[] { $"`{option.Name}`", DefaultOf(option.Name, option.GetValue(defaults)) }),
        ];

        new GeneratedSection(OptionsPage, "client options").AssertDescribedRows(["Option", "Default"], rows);
    }

    [Fact]
    public void The_coordctl_page_lists_every_command_with_its_arguments_and_options()
    {
        new GeneratedSection("docs/reference/coordctl.md", "commands")
            .AssertRows(["Command", "Description"], RowsOf(CommandLineApplication.Root, ""));
    }

    [Fact]
    public void The_events_pages_list_every_log_event()
    {
        const BindingFlags Declared = BindingFlags.Static | BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;
        // The test assembly is excluded because it compiles some product files again.
        LoggerMessageAttribute[] events =
        [
            .. Directory.GetFiles(AppContext.BaseDirectory, "Coordinator.*.dll").Select(Assembly.LoadFrom).Except([GetType().Assembly])
                .SelectMany(assembly => assembly.GetTypes()).SelectMany(type => type.GetMethods(Declared))
                .Select(method => method.GetCustomAttribute<LoggerMessageAttribute>()).OfType<LoggerMessageAttribute>().OrderBy(log => log.EventId),
        ];
        Assert.InRange(events.Length, 170, 10_000);
        Assert.Distinct(events.Select(log => log.EventId));

        List<string> lines = [];
        var levels = events.Where(log => log.Level != LogLevel.Debug).GroupBy(log => log.Level);
        foreach (var level in levels.OrderBy(level => level.Key == LogLevel.None).ThenByDescending(level => level.Key))
        {
            lines.AddRange(["", $"### {(level.Key == LogLevel.None ? "Variable level" : level.Key)}", ""]);
            lines.AddRange(level.Select(LineOf));
        }

        new GeneratedSection(TelemetryPage, "events").AssertLines([.. lines]);
        new GeneratedSection("docs/internals/debug-events.md", "events").AssertLines([.. events.Where(log => log.Level == LogLevel.Debug).Select(LineOf)]);
    }

    [Fact]
    public void The_metrics_page_lists_every_instrument()
    {
        string[][] rows =
        [
            .. Instruments.OfCoordinator().Select(instrument => new[]
            {
                $"`{instrument.Name}` ({instrument.Unit!.Trim('{', '}')})<br>`{PrometheusNameConverter.Of(instrument)}`", instrument.Description!,
            }),
        ];
        Assert.InRange(rows.Length, 25, 1000);

        new GeneratedSection(TelemetryPage, "metrics").AssertRows(["Instrument (unit), Prometheus name", "Description"], rows);
    }

    private static string LineOf(LoggerMessageAttribute log)
    {
        string firstSentence = FormatSpecifier().Replace(log.Message, "").Split(". ")[0].Replace("*", @"\*", StringComparison.Ordinal);
        return $"- **{log.EventId}** {firstSentence}";
    }

    private static string DefaultOf(string name, object? value) => ComputedDefaults.GetValueOrDefault(name) ?? value switch
    {
        null => "",
        bool flag => flag ? "`true`" : "`false`",
        TimeSpan time => $"`{Format(time)}`",
        _ => string.Create(CultureInfo.InvariantCulture, $"`{value}`"),
    };

    private static string Format(TimeSpan time) => string.Concat(
        new[] { (time.Days, "d"), (time.Hours, "h"), (time.Minutes, "m"), (time.Seconds, "s"), (time.Milliseconds, "ms") }
            .Where(part => part.Item1 > 0).Select(part => $"{part.Item1}{part.Item2}"));

    /// <summary>Lists the commands that have an action, with the first sentence of their help.</summary>
    private static IEnumerable<string[]> RowsOf(Command parent, string prefix)
    {
        foreach (Command command in parent.Subcommands.Where(command => !command.Hidden))
        {
            string name = prefix + command.Name;
            if (command.Action is not null)
            {
                string arguments = string.Concat(command.Arguments.Select(
                    argument => argument.Arity.MinimumNumberOfValues == 0 ? $" [{argument.Name.ToUpperInvariant()}]" : $" {argument.Name.ToUpperInvariant()}"));
                string options = string.Join(
                    ", ", command.Options.Where(option => !option.Hidden && option != DatabaseOption.Option).Select(option => $"`{option.Name}`"));
                string summary = command.Description!.Split(". ")[0].TrimEnd('.');
                yield return [$"`{name}{arguments}`", options.Length == 0 ? $"{summary}." : $"{summary}.<br>{options}"];
            }

            foreach (string[] row in RowsOf(command, $"{name} "))
                yield return row;
        }
    }

    [GeneratedRegex(@"(?<=\{\w+):[^}]+")]
    private static partial Regex FormatSpecifier();
}
