using System.Collections.Concurrent;
using System.IO.Pipelines;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coordinator.Grains.Orleans;
using Coordinator.Grains.Storage;
using Microsoft.AspNetCore.Connections;
using Npgsql;
using Orleans;
using Orleans.Configuration;
using Orleans.Connections.Security;

namespace Coordinator.Silo.Orleans;

/// <summary>
/// Encrypts what instances say to each other, with nothing to set up: each makes a key pair at its start, and lists the hash of its
/// certificate in the database. Invariant: a connection is made only with who has the key of a listed certificate. So who may write that table
/// belongs to the cluster; to read it, or a backup of it, gives nothing.
/// </summary>
internal sealed class InstanceKeys : IAsyncDisposable
{
    private const string HostName = "instance";
    private static readonly TimeSpan AnswerMax = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan Life = TimeSpan.FromDays(3650);
    private static readonly TimeSpan RenewInterval = TimeSpan.FromHours(1);

    private readonly NpgsqlDataSource _database;
    private readonly X509Certificate2 _own;
    private readonly TimeProvider _time;
    private readonly ConcurrentDictionary<string, bool> _listed = new(StringComparer.Ordinal);
    private readonly CancellationTokenSource _stopping = new();
    private readonly Task _renewing;

    private InstanceKeys(NpgsqlDataSource database, X509Certificate2 own, TimeProvider time)
    {
        _database = database;
        _own = own;
        _time = time;
        _renewing = RenewAsync();
    }

    internal X509Certificate2 Own => _own;

    /// <param name="application">The source of the credentials, or null to use the connection string.</param>
    /// <exception cref="NpgsqlException">The database cannot be used now.</exception>
    public static async Task<InstanceKeys> OpenAsync(
        string connectionString, NpgsqlDataSource? application, TimeProvider time, CancellationToken cancellationToken)
    {
        NpgsqlDataSource database = OrleansTables.UnpooledSource(connectionString, application);
        X509Certificate2 own = Make(time.GetUtcNow());
        try
        {
            await OrleansTables.InstallAsync(database, cancellationToken);
            await ListAsync(database, own, cancellationToken);
            return new InstanceKeys(database, own, time);
        }
        catch
        {
            own.Dispose();
            await database.DisposeAsync();
            throw;
        }
    }

    public void Use(SiloConnectionOptions connections)
    {
        TlsOptions tls = new()
        {
            LocalCertificate = _own,
            RemoteCertificateMode = RemoteCertificateMode.RequireCertificate,
            ClientCertificateMode = RemoteCertificateMode.RequireCertificate,
            RemoteCertificateValidation = (remote, _, _) => IsListed(remote),
            SslProtocols = SslProtocols.None,
            OnAuthenticateAsClient = (_, client) => client.TargetHost = HostName,
        };
        connections.ConfigureSiloInboundConnection(inbound => Accept(inbound, tls));
        connections.ConfigureSiloOutboundConnection(outbound => outbound.UseClientTls(tls));
    }

    /// <summary>Whether another instance answers there, or this one: not a proxy that lets everybody connect.</summary>
    /// <exception cref="NpgsqlException">Somebody answers, and the database doesn't tell who that is.</exception>
    public async Task<bool> AnswersAsync(IPEndPoint place, CancellationToken stopping)
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        limit.CancelAfter(AnswerMax);
        byte[]? answered = null;
        try
        {
            using Socket socket = new(place.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            await socket.ConnectAsync(place, limit.Token);
            await using SslStream tls = new(new NetworkStream(socket));
            await tls.AuthenticateAsClientAsync(
                new SslClientAuthenticationOptions
                {
                    TargetHost = HostName,
                    ClientCertificates = [_own],
                    // The database is asked later: neither its faults nor its slowness are the other one's.
                    RemoteCertificateValidationCallback = (_, remote, _, _) =>
                    {
                        answered = remote is null ? null : SHA256.HashData(remote.GetRawCertData());
                        return answered is not null;
                    },
                },
                limit.Token);
        }
        catch (Exception e) when (e is SocketException or IOException or AuthenticationException || !stopping.IsCancellationRequested)
        {
            // It may have answered all the same.
        }
        return answered is not null && (answered.AsSpan().SequenceEqual(HashOf(_own)) || IsListed(answered));
    }

    /// <summary>Nobody uses the key any more.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _renewing;
        try
        {
            await using NpgsqlCommand forget = _database.CreateCommand("DELETE FROM instance_key WHERE hash = $1");
            forget.Parameters.Add(new NpgsqlParameter { Value = HashOf(_own) });
            await forget.ExecuteNonQueryAsync();
        }
        catch (Exception e) when (DatabaseConnections.IsFault(e))
        {
            // It is deleted a week later: the key itself is gone with this process.
        }
        await _database.DisposeAsync();
        _own.Dispose();
        _stopping.Dispose();
    }

    private static void Accept(IConnectionBuilder inbound, TlsOptions tls)
    {
        inbound.Use(next => async connection =>
        {
            if (await SaysSomethingAsync(connection))
                await next(connection);
        });
        inbound.UseServerTls(tls);
    }

    /// <summary>Others look whether somebody listens here: that is no failed handshake.</summary>
    private static async Task<bool> SaysSomethingAsync(ConnectionContext connection)
    {
        try
        {
            ReadResult begun = await connection.Transport.Input.ReadAsync(connection.ConnectionClosed);
            connection.Transport.Input.AdvanceTo(begun.Buffer.Start, begun.Buffer.Start);
            return !begun.Buffer.IsEmpty;
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            return false;
        }
    }

    private static X509Certificate2 Make(DateTimeOffset now)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new("CN=instance", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid("1.3.6.1.5.5.7.3.1"), new Oid("1.3.6.1.5.5.7.3.2")], critical: false));
        using X509Certificate2 made = request.CreateSelfSigned(now - Life, now + Life);
        // Windows' TLS takes no key that is in memory alone.
        return X509CertificateLoader.LoadPkcs12(made.Export(X509ContentType.Pkcs12), null);
    }

    private static byte[] HashOf(X509Certificate2 certificate) => SHA256.HashData(certificate.RawData);

    private static async Task ListAsync(NpgsqlDataSource database, X509Certificate2 own, CancellationToken cancellationToken)
    {
        // Those of instances that were killed go a week later.
        await using NpgsqlCommand list = database.CreateCommand(
            """
            WITH old AS (DELETE FROM instance_key WHERE seen_at < now() - interval '7 days' AND hash <> $1)
            INSERT INTO instance_key (hash) VALUES ($1) ON CONFLICT (hash) DO UPDATE SET seen_at = now()
            """);
        list.Parameters.Add(new NpgsqlParameter { Value = HashOf(own) });
        await list.ExecuteNonQueryAsync(cancellationToken);
    }

    /// <summary>TLS wants its answer at once. Connections between instances begin seldom.</summary>
    internal bool IsListed(X509Certificate2 remote) => IsListed(HashOf(remote));

    private bool IsListed(byte[] hash)
    {
        string name = Convert.ToHexString(hash);
        if (_listed.ContainsKey(name))
            return true;
        using NpgsqlCommand find = _database.CreateCommand("SELECT EXISTS (SELECT FROM instance_key WHERE hash = $1)");
        find.Parameters.Add(new NpgsqlParameter { Value = hash });
        if (find.ExecuteScalar() is not true)
            return false;
        _listed[name] = true;
        return true;
    }

    private async Task RenewAsync()
    {
        while (true)
        {
            try
            {
                await Task.Delay(RenewInterval, _time, _stopping.Token);
                await ListAsync(_database, _own, _stopping.Token);
            }
            catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
            {
                return;
            }
            catch (Exception e) when (DatabaseConnections.IsFault(e))
            {
                // An hour later is as good.
            }
        }
    }
}
