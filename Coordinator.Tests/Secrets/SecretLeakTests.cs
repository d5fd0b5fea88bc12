using System.CommandLine;
using System.Diagnostics;
using System.Text;
using System.Text.RegularExpressions;
using Coordinator.Api.Http;
using Coordinator.Configuration;
using Coordinator.Control;
using Coordinator.Control.Settings;
using Coordinator.Tests.Architecture;
using Coordinator.Tests.Control;
using Coordinator.Tests.Integrations.InApplication;
using Coordinator.Tests.Postgres;
using Coordinator.Tests.Server;
using Coordinator.Tests.Server.Http;
using Coordinator.Tests.Server.WebConsole;
using Coordinator.Tests.Storage;
using Microsoft.Playwright;
using static Coordinator.Tests.Secrets.MarkedSecretApplication;
using static Microsoft.Playwright.Assertions;

namespace Coordinator.Tests.Secrets;

/// <summary>
/// Plants a marked secret and searches for it in the output of every route, command and console view, and in the
/// logs, traces, backups and database files. The lists come from the product, so they include new outputs.
/// </summary>
/// <remarks>The tests run alone, because a trace listener changes the requests of all tests in the process.</remarks>
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
[Collection(Telemetry.MetricsReaderTests.Name)]
public sealed partial class SecretLeakTests(PostgresServer server, ChromiumFixture chromium) : InApplicationTest(server), IClassFixture<ChromiumFixture>
{
    /// <summary>A value outside the secret prefix, which is masked but stored as plaintext.</summary>
    private const string Password = "hunter2";

    private readonly SortedSet<string> _leaks = new(StringComparer.Ordinal);
    private readonly List<string> _notRun = [];

    private string Backup => Path.Combine(Folder, "backup");

    [Fact]
    public async Task Only_explicit_reads_over_HTTP_return_the_secret_and_none_to_the_read_policy()
    {
        await using MarkedSecretApplication app = new(ConnectionString, Folder);
        await app.StartAsync();
        await QuoteSecretInFailuresAsync(app);
        using HttpClient http = new() { Timeout = WaitTimeout };
        long old = await app.PlantAsync();
        // A policy would reject the later requests.
        foreach (HttpRoute route in HttpTestSilo.CreateRouter().Routes.OrderBy(route => (route.Method != "GET", route.Template == "/v1/access")))
        {
            old = route.Method == "GET" ? old : await app.PlantAsync();
            string name = $"{route.Method} {route.Template}";
            string path = Parameter().Replace(route.Template, found => found.Value switch { "{name}" => Key, "{group}" => "0", _ => "99" });
            IEnumerable<string> flags = route.Operation.Fields.Where(field => route.Method == "GET" && $"{field.Schema()["type"]}" == "boolean")
                .Select(field => $"?{field.Name}=true");
            foreach (string flag in flags.Prepend(""))
            {
                string target = $"{path}{flag}{(name + flag == "GET /v1/config?watch=true" ? $"&from={old}" : "")}";
                Search($"reader: {name}{flag}", await SendAsync(route, app.ReaderAddress + target));
                Search(name + flag, await SendAsync(route, app.Address + target));
            }
        }
        using StringContent invalid = new($$"""{"then": tru, "value": "{{Marker}}"}""", Encoding.UTF8, "application/json");
        using HttpResponseMessage rejected = await http.PostAsync(new Uri($"{app.Address}/v1/txn"), invalid);
        Search("invalid body", await rejected.Content.ReadAsStringAsync());
        await SearchRecordsAsync(app);

        Assert.Equal(
            ["GET /v1/config-history?secrets=true", "GET /v1/config/{name}", "GET /v1/config/{name}?sensitive=true", "GET /v1/config?secrets=true",
                "GET /v1/config?watch=true", "POST /v1/txn"],
            _leaks.ToList());

        async Task<string> SendAsync(HttpRoute route, string url)
        {
            using HttpRequestMessage request = new(new HttpMethod(route.Method), url);
            string body = BodyOf($"{route.Method} {route.Template}", old);
            request.Content = route.Method is "GET" or "DELETE" ? null : new StringContent(body, Encoding.UTF8, "application/json");
            using HttpResponseMessage response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
            return $"{response} {await ReadAsync(response, isConfig: route.Template == "/v1/config")}";
        }
    }

    [Fact]
    public async Task A_compressed_snapshot_does_not_contain_the_secret()
    {
        await using MarkedSecretApplication app = new(ConnectionString, Folder);
        await app.StartAsync();
        await app.PlantAsync();
        await app.Stored.PutAsync("padding/1", new byte[StoredSnapshotText.PaddingBytes]);
        await app.Stored.PutAsync("padding/2", new byte[StoredSnapshotText.PaddingBytes]);

        // An erasure makes the peer take a snapshot.
        await RunAsync(app, isTerminal: false, "config", "erase-history", "padding/1");
        await UntilAsync(async () => (await StoredSnapshotText.ReadAsync(ConnectionString)).Length > 2 * StoredSnapshotText.PaddingBytes);

        string snapshot = await StoredSnapshotText.ReadAsync(ConnectionString);
        Assert.Contains(Visible, snapshot, StringComparison.Ordinal);
        Assert.False(Leaks(snapshot));
    }

    [Fact]
    [LinuxOnly]
    [Trait("Category", "Extended")]
    public async Task On_a_terminal_only_get_and_export_print_the_secret()
    {
        await using MarkedSecretApplication app = new(ConnectionString, Folder);
        await app.StartAsync();
        await QuoteSecretInFailuresAsync(app);
        await File.WriteAllTextAsync(Path.Combine(Folder, "settings.env"), $"vault__Db={Marker}4\nvault__New={Marker}5\nVAULT__E={Marker}6");
        long old = await app.PlantAsync();
        foreach ((string name, Command command) in CommandsOf(CommandLineApplication.Root, ""))
        {
            // These commands start a program, write raw bytes or never end, and therefore need their own process.
            bool needsProcess = name is "config export" or "config get" or "config watch" || command.Arguments.Any(argument => argument.Name == "command");
            string[][] forms = needsProcess || name is "bench" or "snapshot save" or "certificates" ? [[]]
                : command.Options.Any(option => option.Name == "--dry-run") ? [[], ["--json"], ["--dry-run"], ["--dry-run", "--json"]]
                : [[], ["--json"]];
            foreach (string[] form in forms)
            {
                old = name.StartsWith("config ", StringComparison.Ordinal) ? await app.PlantAsync() : old;
                if (name is "config rollout")
                    await app.Stored.DeleteAsync("~releases/app/~release");
                string[] words = [.. name.Split(' '), "--timeout", "1m", .. form, .. await ArgumentsOfAsync(app, name, command, old)];
                Search(name, needsProcess ? await RunOnPseudoterminalAsync(app, words) : await RunAsync(app, isTerminal: true, words));
            }
        }
        old = await app.PlantAsync();
        Search("history of a prefix", await RunAsync(app, isTerminal: false, "config", "history", "app/", "--json"));
        Search("all keys", await RunAsync(app, isTerminal: true, "config", "ls", "--json"));
        await SearchRecordsAsync(app);

        Assert.Equal(["config export", "config get"], _leaks.ToList());
        Assert.Contains(Visible, await File.ReadAllTextAsync(Backup, Encoding.Latin1), StringComparison.Ordinal);
        foreach (string[] words in (string[][])[["ls", "app/"], ["history", Key], ["diff", "app/", $"{old}"], ["rollback", "app/", $"{old}", "--dry-run"]])
        {
            Assert.Contains(Marker, await RunAsync(app, isTerminal: false, ["config", .. words]), StringComparison.Ordinal);
            Assert.Contains(Marker, await RunAsync(app, isTerminal: true, ["config", .. words, "--show-secrets"]), StringComparison.Ordinal);
        }
        Assert.True(_notRun.Count == 0, $"{nameof(ArgumentsOfAsync)} must return valid arguments for these commands:\n{string.Concat(_notRun)}");
    }

    [ChromiumFact]
    public async Task No_console_view_shows_a_secret_or_password_before_a_click()
    {
        await using MarkedSecretApplication app = new(ConnectionString, Folder);
        await app.StartAsync();
        await QuoteSecretInFailuresAsync(app);
        await app.Stored.PutAsync("app/Store", $"Host=db;Password={Password}");
        await app.PlantAsync();
        await app.Stored.PutAsync("app/Store", "Host=db");
        await app.Stored.PutAsync("app/Password", Password);
        string source = await File.ReadAllTextAsync(Path.Combine(RepositoryRoot.Path, "engine/Coordinator.WebConsole/wwwroot/main.js"));
        string[] views = [.. View().Matches(source).Select(view => view.Groups[1].Value)];
        Assert.Contains("history", views);
        string[] keys = [Key, "app/Store", "app/Password", "~releases/app/~release", .. OtherKeys.Select(other => $"app/{other.Name}")];
        string[] folders = ["", "app/", "app/vault/"];
        IPage page = await chromium.OpenAsync(new Uri($"{app.Address}/"));
        foreach (string view in views.SelectMany(view => view == "key" ? keys : folders, (view, name) => $"{view}/{Uri.EscapeDataString(name)}")
            .Concat(["find?text=app", "config?text=~", "access/policy", "access/tokens", "held/lock/a"]))
        {
            await ShowAsync(page, view);
            if (await page.GetByText("Earlier versions").IsVisibleAsync())
            {
                await page.GetByText("Earlier versions").ClickAsync();
                await Expect(page.Locator(".version").First).ToBeVisibleAsync();
            }
            await SearchAsync(view, page);
        }

        // The canary stage would block the rollback.
        await (await app.Stored.FindRolloutAsync("app/"))!.DropAsync();
        await ShowAsync(page, "history/app%2F");
        await page.GetByText("Roll back to before").Nth(1).ClickAsync();
        await Expect(page.Locator("dialog")).ToContainTextAsync("app/Store changes");
        await SearchAsync("rollback", page);

        Assert.Empty(_leaks);
        await ShowAsync(page, "key/app%2FPassword");
        await page.GetByText("Reveal").ClickAsync();
        await Expect(page.Locator("main")).ToContainTextAsync(Password);

        page = await chromium.OpenAsync(new Uri($"{app.ReaderAddress}/#/key/app%2FPassword"));
        await Expect(page.Locator("main")).ToContainTextAsync("authorization policy \"auditor\" or \"operator\"");
        await ShowAsync(page, "config/app%2F");
        await Expect(page.Locator("tr", new() { HasText = "Password" })).ToContainTextAsync("secret");
    }

    [ChromiumFact]
    public async Task A_rollback_rejects_an_invalid_value_and_the_console_offers_to_skip_an_erased_one()
    {
        await using MarkedSecretApplication app = new(ConnectionString, Folder);
        await app.StartAsync();
        await app.Stored.PutAsync("app/Mistake", "1");
        long invalid = (await app.Stored.PutAsync("app/Shop/Items", "11")).Revision;
        await app.Stored.PutAsync("app/Shop/Items", "5");
        await app.Stored.DeleteAsync("app/Mistake");
        // The instance reports itself in the background.
        await UntilAsync(async () => (await RunAsync(app, isTerminal: false, "config", "rollback", "app", $"{invalid}", "--dry-run"))
            .Contains("At most 10 items.", StringComparison.Ordinal));

        IPage page = await chromium.OpenAsync(new Uri($"{app.Address}/#/key/app%2FMistake"));
        await page.GetByText("All changes").ClickAsync();
        await Expect(page.Locator("tbody tr").First).ToContainTextAsync("1 → deleted");
        await page.GetByText("Erase old values").ClickAsync();
        await page.GetByText("Erase", new() { Exact = true }).ClickAsync();
        await Expect(page.Locator("tbody tr").First).ToContainTextAsync("no longer retained → deleted");
        await ShowAsync(page, "history/app%2F");
        await page.GetByText("Roll back to before").Nth(1).ClickAsync();
        // On a stalled machine, the warning is that the instance did not respond in time.
        await Expect(page.Locator("dialog")).ToContainTextAsync(Warning());
        await page.GetByText("Skip them and roll back").ClickAsync();
        ILocator skip = page.GetByText("Roll back without validation");
        await Expect(skip.Or(page.Locator("tbody tr").First.GetByText("5 → 11"))).ToBeVisibleAsync();
        if (await skip.IsVisibleAsync())
            await skip.ClickAsync();

        await Expect(page.Locator("tbody tr").First).ToContainTextAsync("5 → 11");
        Assert.Null(await app.Stored.GetAsync("app/Mistake"));
    }

    /// <summary>Makes a job, a validator, a change handler and the JSON parser fail with the secret.</summary>
    private async Task QuoteSecretInFailuresAsync(MarkedSecretApplication app)
    {
        await app.Stored.PutAsync(Key, Marker);
        await UntilAsync(async () => app.HasLoadedSecret && await app.Jobs.GetAsync(Key) is not null);
        await app.Jobs.RunNowAsync(Key);
        await UntilAsync(async () => (await app.Jobs.GetAsync(Key))!.Runs.Any(run => run.Message.Contains("Cannot log in", StringComparison.Ordinal)));
        string stackTrace = (await app.Jobs.ListFailuresAsync(Key).FirstAsync()).StackTrace;
        Assert.Contains("Cannot log in", stackTrace, StringComparison.Ordinal);
        Search("stack trace of a job", stackTrace);
        // The instance reports itself in the background.
        await UntilAsync(async () =>
        {
            Exception rejection = await Assert.ThrowsAnyAsync<Exception>(() => app.Stored.RollOutAsync("app/", [new("vault:Fails", "true")], "canary"));
            Search("rejected rollout", rejection.ToString());
            return rejection.Message.Contains("Cannot use", StringComparison.Ordinal);
        });
        await WriteUntilLoggedAsync("app/vault/Fails", "true", "\"app/vault/Fails\" is ignored");
        await WriteUntilLoggedAsync("app/vault/FailsHandler", "true", "change handler of the application threw");
        await WriteUntilLoggedAsync("app/vault/Json", $$"""{"Tls": tru, "Db": "{{Marker}}"}""", "invalid JSON literal");

        async Task WriteUntilLoggedAsync(string key, string value, string logged)
        {
            await app.Stored.PutAsync(key, value);
            await UntilAsync(() => Task.FromResult(app.Logs.Any(line => line.Contains(logged, StringComparison.Ordinal))));
            await app.Stored.DeleteAsync(key);
        }
    }

    private static async Task ShowAsync(IPage page, string view)
    {
        await page.EvaluateAsync("view => { history.replaceState(null, '', `#/${view}`); dispatchEvent(new Event('hashchange')); }", view);
        await page.WaitForFunctionAsync("() => !document.querySelector('main').textContent.includes('Loading…')");
    }

    private static string BodyOf(string route, long old) => route switch
    {
        "PUT /v1/config/{name}" or "PUT /v1/settings/{name}" => Marker,
        "POST /v1/txn" => $$"""{"then":[{"get":"{{Key}}"}]}""",
        "POST /v1/config/rollback" or "POST /v1/settings/rollback" => $$"""{"prefix":"app/","revision":{{old}}}""",
        "POST /v1/releases" => $$"""{"prefix":"app/vault/","changes":[{"put":"{{Key}}2","value":"{{Marker}}"}]}""",
        "POST /v1/groups/{group}/peers" => """{"replaces":99}""",
        _ => HttpBadInputTable.Routes.GetValueOrDefault(route)?.Valid.Replace("\"a/\"", "\"app/\"", StringComparison.Ordinal)
            .Replace("\"a\"", $"\"{Key}\"", StringComparison.Ordinal) ?? "{}",
    };

    /// <summary>Reads a body, or an event stream up to its first event, which for settings must be a change.</summary>
    private static async Task<string> ReadAsync(HttpResponseMessage response, bool isConfig)
    {
        using CancellationTokenSource timeout = new(WaitTimeout);
        using StreamReader reader = new(await response.Content.ReadAsStreamAsync(timeout.Token), Encoding.Latin1);
        return await ReadUntilAsync(reader, response.Content.Headers.ContentType?.MediaType != "text/event-stream" ? null : isConfig ? Key : "data:");
    }

    private static async Task<string> ReadUntilAsync(StreamReader reader, string? end)
    {
        StringBuilder text = new();
        while (await reader.ReadLineAsync().WaitAsync(WaitTimeout) is { } line)
        {
            text.AppendLine(line);
            if (end is not null && line.Contains(end, StringComparison.Ordinal))
                break;
        }
        return text.ToString();
    }

    private static IEnumerable<(string Name, Command Command)> CommandsOf(Command parent, string path) => parent.Subcommands.SelectMany(
        command => CommandsOf(command, $"{path}{command.Name} ").Prepend((Name: path + command.Name, Command: command)))
        .Where(one => one.Command.Action is not null);

    private async Task<string> RunAsync(MarkedSecretApplication app, bool isTerminal, params string[] words)
    {
        SecretMask.AssumesTerminal.Value = isTerminal;
        CoordctlResult result = await new CoordctlRunner(app.Address).SendRequestAsync(words);
        if (result.Code == ExitCode.Usage)
            _notRun.Add($"{string.Join(' ', words)}: {result.Error}");
        return result.Output + result.Error;
    }

    private async Task<string> RunOnPseudoterminalAsync(MarkedSecretApplication app, string[] words)
    {
        CoordctlRunner program = new(app.Address) { Launcher = ["sh", "-c", "TERM=dumb exec script -qec \"dotnet '$0' $*\" /dev/null"] };
        using Process running = program.Start(words);
        try
        {
            string output = await ReadUntilAsync(running.StandardOutput, words[1] == "watch" ? Key : null);
            if (output.Contains("--help", StringComparison.Ordinal))
                _notRun.Add(output);
            return output;
        }
        finally
        {
            running.Kill(entireProcessTree: true);
        }
    }

    /// <summary>Returns arguments that point a command at the secret, by the names of its parameters.</summary>
    private async Task<string[]> ArgumentsOfAsync(MarkedSecretApplication app, string name, Command command, long old)
    {
        string settings = Path.Combine(Folder, "settings.env"), policy = Path.Combine(Folder, "policy.json");
        if (name == "access put")
            await File.WriteAllTextAsync(policy, await RunAsync(app, isTerminal: false, "access", "get"));
        return name switch
        {
            "config watch" => ["app/", "--from", $"{old}"],
            "config rollout" => ["app/", "--file", settings, "--unchecked"],
            "job run" => ["job", "--schedule", "@daily", "--now", "--", "true"],
            "end-hold-back" => ["--former-holders-stopped"],
            "complete" => ["21", "config get app/vault/"],
            "peers add" => ["--replaces", "99"],
            "snapshot save" or "snapshot show" => [Backup],
            "recover plan" => ["--database", ConnectionString],
            "recover rebuild" => [$"{Backup}-{Guid.NewGuid()}", "--yes", (await app.Stored.SnapshotAsync("app/")).ClusterId, "--database", ConnectionString],
            "certificates" => [Path.Combine(Folder, "certificates"), "localhost"],
            "access put" => [policy],
            "bench" => ["--clients", "1", "--seconds", "1", "--yes"],
            _ =>
            [
                .. command.Options.Where(option => option.Required).SelectMany(option => new[] { option.Name, ValueOf(option.Name[2..]) }).OfType<string>(),
                .. command.Arguments.Select(argument => ValueOf(argument.Name)).OfType<string>(),
            ],
        };

        string? ValueOf(string parameter) => parameter switch
        {
            "prefix" => "app/",
            "value" => Marker,
            "file" => settings,
            "revision" or "before" => $"{old}",
            "token" or "id" or "peer" or "to" => "99",
            "ttl" or "due" => "1m",
            "command" => "true",
            "shell" => "bash",
            "after" or "duration" or "level" => null,
            _ => Key,
        };
    }

    private async Task SearchRecordsAsync(MarkedSecretApplication app)
    {
        Assert.Contains(app.Logs, line => line.Contains(Key, StringComparison.Ordinal));
        Assert.NotEmpty(app.Traces);
        _leaks.UnionWith(app.Logs.Concat(app.Traces).Where(Leaks));
        Search("compressed snapshots", await StoredSnapshotText.ReadAsync(ConnectionString));
        await ExecuteAsync("CHECKPOINT");
        bool hasValues = false;
        foreach (string file in new[] { Server.SocketFolder, Folder }.SelectMany(folder => Directory.GetFiles(folder, "*", SearchOption.AllDirectories)))
        {
            try
            {
                // A running host locks the file with its count.
                bool isSearched = new FileInfo(file) is { Length: > 0, Name: not "settings.env", Extension: not ".host" };
                string text = isSearched ? await File.ReadAllTextAsync(file, Encoding.Latin1) : "";
                hasValues |= file.StartsWith(Server.SocketFolder, StringComparison.Ordinal) && text.Contains(Visible, StringComparison.Ordinal);
                Search(file, text);
            }
            catch (FileNotFoundException)
            {
                // The running server has removed the file.
            }
        }
        Assert.True(hasValues, "The search did not reach the database files.");
    }

    private async Task SearchAsync(string view, IPage page) => Search(view, (await page.ContentAsync()).Replace(Password, Marker, StringComparison.Ordinal));

    private void Search(string source, string output)
    {
        if (Leaks(output))
            _leaks.Add(source);
    }

    [GeneratedRegex(@"At most 10 items|No response from")]
    private static partial Regex Warning();

    [GeneratedRegex(@"\{\w+\}")]
    private static partial Regex Parameter();

    [GeneratedRegex(@"^  '?([\w-]*)'?: (?:\(\)|parts) =>", RegexOptions.Multiline)]
    private static partial Regex View();
}
