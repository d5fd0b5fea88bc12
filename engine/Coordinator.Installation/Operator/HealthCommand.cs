using System.Net.Security;
using Coordinator.Client;
using Coordinator.Client.Connection;

namespace Coordinator.Installation.Operator;

/// <summary>Asks a silo whether it is ready, alive, or has been ready since it was started: for the health check of a container, whose image has no other program for that.</summary>
internal static class HealthCommand
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(4);

    /// <param name="words">live, started or ready, and --url URL, or nothing for the silo of this machine's data folder.</param>
    /// <exception cref="StartupException">It is not, or does not answer.</exception>
    public static async Task RunAsync(string[] words, TextWriter output, CancellationToken stopping)
    {
        (string question, string[] options) = words is ["live" or "started" or "ready", ..] ? (words[0], words[1..]) : ("ready", words);
        (Uri silo, RemoteCertificateValidationCallback? trust) = options is ["--url", var url]
            ? (SiloUrl.Parse(url), SiloUrl.TrustOfEnvironment())
            : OwnSilo(options);
        using SocketsHttpHandler handler = new() { UseProxy = false };
        SiloTrust.Use(handler.SslOptions, trust);
        using HttpClient http = new(handler) { Timeout = Patience };
        Uri asked = new(silo, $"/health/{question}");
        try
        {
            using HttpResponseMessage answer = await http.GetAsync(asked, stopping);
            string text = await answer.Content.ReadAsStringAsync(stopping);
            if (!answer.IsSuccessStatusCode)
                throw new StartupException(ExitCode.Failed, $"{asked} answers {(int)answer.StatusCode}: {text}");
            await output.WriteLineAsync(text);
        }
        catch (HttpRequestException e)
        {
            throw new StartupException(ExitCode.Failed, $"{asked} does not answer: {e.Message}", e);
        }
        catch (TaskCanceledException e) when (!stopping.IsCancellationRequested)
        {
            throw new StartupException(ExitCode.Failed, $"{asked} has not answered for {Patience.TotalSeconds:0} s.", e);
        }
    }

    /// <summary>
    /// As the silo has noted it: the options of this command need not be the silo's, which may have been started with further words. It
    /// is known by its certificate, whatever name is in that.
    /// </summary>
    private static (Uri Address, RemoteCertificateValidationCallback? Trust) OwnSilo(string[] args)
    {
        string folder = StorageOptionsReader.ReadDataFolder(SiloConfiguration.Load(args));
        (Uri address, string? fingerprint) = SiloAddressFile.Read(folder) ?? throw new StartupException(
            ExitCode.Failed,
            $"No silo has served from the data folder {folder} yet. If this is another one's, name it with Coordinator__DataFolder in the "
            + "environment or with --data, or name the silo with --url.");
        return (
            ListenAddress.ReachableFromHere(address),
            fingerprint is null ? null : SiloTrust.Of(new CoordinatorClientOptions { CertificateFingerprint = fingerprint }));
    }
}
