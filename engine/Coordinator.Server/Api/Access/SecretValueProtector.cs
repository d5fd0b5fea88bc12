using Coordinator.Client.Rollouts;
using Coordinator.Client.Settings.Values;
using Coordinator.Contracts;
using Coordinator.Contracts.Settings;
using Coordinator.Grains;
using Coordinator.Peers;
using Coordinator.Server.Rollouts;
using Coordinator.Silo.Http;
using Google.Protobuf;
using Google.Protobuf.Collections;

namespace Coordinator.Server.Access;

/// <summary>
/// Encrypts secret configuration values before they are written to the Raft log, and decrypts them for authorized
/// readers.
/// </summary>
/// <remarks>
/// Once any silo has an encryption key, secret values never appear as plaintext in the log, databases, snapshots or
/// links between silos. A server never returns ciphertext in place of a value. A key is secret if it defines a setting
/// under a secret prefix.
/// </remarks>
/// <param name="keys">
/// Returns this silo's encryption keys. The first key encrypts, and all keys can decrypt. If no silo has a key, values
/// are stored as plaintext.
/// </param>
/// <param name="prefixes">The prefixes of secret configuration keys.</param>
/// <param name="others">Returns the ids of the encryption keys that other silos use.</param>
internal sealed class SecretValueProtector(Func<IReadOnlyList<SecretKey>> keys, IReadOnlyList<string> prefixes, Func<IReadOnlyList<SiloEncryptionKeyId>> others)
{
    /// <summary>Whether <see cref="ReadRecordedKeyAsync"/> must precede a write that can involve a secret.</summary>
    public bool NeedsRecordedKey => Options?.Unusable is { HasRecordedKeyId: false };

    /// <summary>Whether this or another process of the cluster has an encryption key.</summary>
    private bool IsKeyInUse => Keys.Count > 0 || others().Count > 0 || Options?.MissingKeyId > 0;

    private IReadOnlyList<SecretKey> Keys => keys();

    private EffectiveSecretOptions? Options { get; init; }

    private CoordctlOfflineSecretPolicy? Offline { get; init; }

    public static SecretValueProtector Of(HttpInterfaceOptions options, IReadOnlyList<GroupGateway> gateways)
    {
        // Cache the encryption keys, and rebuild the cache when the keys in the options change while the silo runs.
        EffectiveSecretOptions secrets = options.Secrets;
        KeysOf known = new(secrets.Keys);
        return new(
            () => (known.IsMadeOf(secrets.Keys) ? known : known = new KeysOf(secrets.Keys)).Keys, secrets.Prefixes,
            () => gateways[0].Host.GetSecretKeys())
        {
            Options = secrets,
            Offline = options.Offline,
        };
    }

    /// <summary>
    /// Returns the secret prefixes if the command can put a secret value into the history, and otherwise null. The
    /// group records them, so that it discards old secret values after a day.
    /// </summary>
    public PrefixList? PrefixesFor(Command command)
    {
        bool affectsSecrets = command.CompactConfig is { RetentionUs: > 0 } or { Key.Length: > 0 } || Affects(command, prefixes);
        return affectsSecrets && Offline is null ? Describe() : null;
    }

    /// <summary>Returns the secret prefixes and the ID of the encryption key that this or another silo uses.</summary>
    public PrefixList Describe() =>
        new() { Prefixes = { prefixes }, KeyId = Keys is [var own, ..] ? own.Id : others() is [var other, ..] ? other.Key : Options?.MissingKeyId ?? 0 };

    /// <summary>Returns whether a command can write or delete a key under one of the prefixes.</summary>
    private static bool Affects(Command command, IReadOnlyList<string> some)
    {
        string? written = command.PutConfig?.Key ?? command.DeleteConfig?.Key ?? command.RollBackConfig?.Prefix;
        return Overlaps(written, some) || (command.Transaction is { } transaction && Affects(transaction, some));
    }

    private static bool Affects(Transaction all, IReadOnlyList<string> some) =>
        all.Then.Concat(all.Else).Any(one => Overlaps(one.Put?.Key ?? one.Delete?.Key ?? one.DeletePrefix?.Prefix, some));

    private static bool Overlaps(string? name, IReadOnlyList<string> some)
    {
        for (int i = 0; name is not null && i < some.Count; i++)
        {
            if (SettingPrefix.Overlaps(some[i], name))
                return true;
        }
        return false;
    }

    /// <summary>Returns the secret prefixes that can contain a key under a prefix.</summary>
    public PrefixList PrefixesAround(string prefix) => new() { Prefixes = { prefixes.Where(secret => Overlaps(prefix, [secret])) } };

    /// <summary>Returns whether a value defines a setting under a secret prefix.</summary>
    public bool DefinesSecret(string key, ReadOnlySpan<byte> value) => SettingPrefixMatcher.Matches(prefixes, key, value);

    /// <inheritdoc cref="DefinesSecret(string, ReadOnlySpan{byte})"/>
    public bool DefinesSecret(RolloutSettingChange change) => change.LacksPreviousValue || HasSecretValue(change);

    /// <summary>Returns whether a rollout's record must not store the values of a change as plaintext.</summary>
    public bool Protects(RolloutSettingChange change) => HasPrefix(change.Key) || DefinesSecret(change);

    /// <summary>Returns whether the previous or the new value of a change defines a secret setting.</summary>
    public bool HasSecretValue(RolloutSettingChange change) => prefixes.Any(prefix => SettingPrefix.CanMatch(prefix, change.Key))
        && (DefinesSecret(change.Key, change.Before?.ToBytes()) || DefinesSecret(change.Key, change.After?.ToBytes()));

    /// <summary>
    /// Reads from a quorum whether the cluster encrypts secrets. An instance whose key file is unusable would otherwise
    /// store a secret as plaintext.
    /// </summary>
    /// <returns>The error if the read failed, and otherwise null.</returns>
    public async Task<QueryAnswer?> ReadRecordedKeyAsync(GroupGateway group, CancellationToken cancellationToken)
    {
        Query query = new() { Identity = FailedRolloutCanceler.Cluster.Identity, InspectSecrets = new InspectSecrets() };
        QueryAnswer response = await group.QueryAsync(query, cancellationToken);
        if (response.Error != ErrorCode.Ok)
            return response;

        Options?.Unusable?.SetRecordedKeyId(response.SecretPrefixes?.KeyId ?? 0);
        return null;
    }

    /// <summary>Returns whether a comparison needs the <see cref="EncryptedValueComparer"/>.</summary>
    public bool MightCompareCiphertext(Compare compare) => compare.TargetCase == Compare.TargetOneofCase.Value && IsOtherSpelling(compare.Key) && IsKeyInUse;

    /// <summary>Returns whether a key can be secret although it does not literally begin with a prefix.</summary>
    private bool IsOtherSpelling(string key) => prefixes.Any(prefix => SettingPrefix.CanMatch(prefix, key)) && !HasPrefix(key);

    /// <summary>Returns a secret key whose value an applied command stored as plaintext, or null.</summary>
    public string? FindUnencrypted(Command proposed, CommandResult result) => proposed switch
    {
        _ when result.Error != ErrorCode.Ok => null,
        { PutConfig: { } put } => FindUnencrypted(put),
        { Transaction: { } all } =>
            PutsOf(result.Outcome == Outcome.DoneElse ? all.Else : all.Then).Select(FindUnencrypted).FirstOrDefault(key => key is not null),
        _ => null,
    };

    private string? FindUnencrypted(PutConfig put)
    {
        if (SecretKey.IsEncrypted(put.Value.Span))
            return null;
        if (DefinesSecret(put.Key, put.Value.Span))
            return put.Key;
        if (!ReleaseNames.IsRelease(put.Key) || StoredRollout.Read(put.Key, put.Value.Span) is not { State: RolloutState.Out } rollout)
            return null;

        return rollout.Changes.FirstOrDefault(change => change.After is not null && DefinesSecret(change.Key, change.After.ToBytes()))?.Key;
    }

    public bool IsSecret(string key) => Keys.Count > 0 && CountsAsSecret(key);

    /// <summary>Returns whether a value that has been decrypted for a reader is secret.</summary>
    public bool IsSecret(string key, ReadOnlySpan<byte> value) => IsSecret(key) || (Keys.Count > 0 && DefinesSecret(key, value));

    /// <summary>
    /// Returns whether the configuration entry is secret. If this silo has no encryption key, an entry is secret if
    /// another silo has encrypted it.
    /// </summary>
    public bool IsSecret(ConfigEntry entry) => IsSecret(entry.Key) || (IsEncrypted(entry) && (Keys.Count == 0 || IsOtherSpelling(entry.Key)));

    /// <summary>
    /// Returns the command with its secret values encrypted. The original is not modified, because it may be sent
    /// again.
    /// </summary>
    public Command Protect(Command command)
    {
        if (Keys.Count == 0 || command.OperationCase is not (Command.OperationOneofCase.PutConfig or Command.OperationOneofCase.Transaction)
            || !PutsOf(command).Any(MustEncrypt))
        {
            return command;
        }

        Command protectedOne = command.Clone();
        foreach (PutConfig put in PutsOf(protectedOne).Where(MustEncrypt))
        {
            put.Value = UnsafeByteOperations.UnsafeWrap(
                Keys[0].Encrypt(put.Key, command.SessionId, command.RequestId, put.Value.Span));
        }
        return protectedOne;
    }

    /// <summary>
    /// Validates a command that involves secret values. Encrypted values cannot be compared, because each write
    /// produces different ciphertext.
    /// </summary>
    public (ErrorCode Code, string Message)? Check(Command command)
    {
        if (command.Transaction?.Compares.FirstOrDefault(
            compare => compare.TargetCase == Compare.TargetOneofCase.Value && IsSecret(compare.Key)) is { } compared)
        {
            return (ErrorCode.InvalidRequest, $"The value of {compared.Key} is secret and cannot be compared. Compare its version instead.");
        }
        if (Keys.Count == 0 && Offline is { } offline && (offline.IsKeyInUse || offline.CopiesCiphertext))
            return offline.CheckWithoutKey(PutsOf(command).Where(one => MustEncrypt(one) || RecordMightHaveSecrets(one)));
        if (Keys.Count == 0 && PutsOf(command).FirstOrDefault(MustEncrypt) is { } bare)
            return CheckWithoutKey(bare);
        if (PutsOf(command).FirstOrDefault(put => MustEncrypt(put) && put.Value.Length > Limits.ValueBytesMax - SecretKey.Overhead) is { } put)
        {
            return (ErrorCode.ValueTooLarge,
                $"The value is {put.Value.Length} bytes long, but the maximum for a secret value is {Limits.ValueBytesMax - SecretKey.Overhead} bytes.");
        }
        return null;
    }

    public CommandAnswer Reveal(CommandAnswer response)
    {
        if (response.Result?.Operations.Any(operation => IsMarked(operation.Entry)) != true)
            return response;
        CommandAnswer revealed = response.Clone();
        return RevealAll(revealed.Result.Operations.Select(operation => operation.Entry)) is { } unreadable
            ? new CommandAnswer { Result = new CommandResult { Error = ErrorCode.OutcomeUnknown }, Message = $"The command was applied. {unreadable.Message}" }
            : revealed;
    }

    /// <summary>Decrypts the values in a query response, and marks the secret ones.</summary>
    /// <param name="showsSecrets">
    /// False to leave the values of secret keys encrypted because no caller will see them.
    /// </param>
    public QueryAnswer Reveal(QueryAnswer response, bool showsSecrets = true)
    {
        bool IsShown(ConfigEntry entry) => showsSecrets || !IsSecret(entry);
        if (response.ConfigChanges.Count == 0 && !response.Entries.Any(IsMarked))
            return response;
        QueryAnswer revealed = response.Clone();
        foreach (ConfigEntry entry in revealed.Entries)
            (entry.Secret, entry.NeedsEncryption) = (IsMarked(entry), NeedsEncryption(entry));
        // A value that a retired key encrypted counts as lost, so that it does not hide the rest of the history.
        foreach (PastConfigChange change in revealed.ConfigChanges)
        {
            if (!TryReveal(change.Entry) && Offline is null)
                (change.Lost, change.Entry.Value) = (true, ByteString.Empty);
            if (!TryReveal(change.Previous) && Offline is null)
                change.Previous = null;
        }
        return RevealAll(revealed.Entries.Where(IsShown)) is { } unreadable
            ? new QueryAnswer { Position = response.Position, Error = unreadable.Code, Message = unreadable.Message }
            : revealed;
    }

    public WatchPage Reveal(WatchPage page)
    {
        if (!page.Events.Any(one => IsMarked(one.Entry) || IsMarked(one.Previous)))
            return page;
        WatchPage revealed = page.Clone();
        return RevealAll(revealed.Events.SelectMany(one => new[] { one.Entry, one.Previous })) is { } unreadable
            ? new WatchPage { Position = page.Position, Error = unreadable.Code, Message = unreadable.Message }
            : revealed;
    }

    public static IEnumerable<PutConfig> PutsOf(Command command) => command.OperationCase switch
    {
        Command.OperationOneofCase.PutConfig => [command.PutConfig],
        Command.OperationOneofCase.Transaction => PutsOf(command.Transaction.Then).Concat(PutsOf(command.Transaction.Else)),
        _ => [],
    };

    private static IEnumerable<PutConfig> PutsOf(RepeatedField<ConfigOperation> operations) =>
        operations.Where(operation => operation.OperationCase == ConfigOperation.OperationOneofCase.Put).Select(operation => operation.Put);

    private bool MustEncrypt(PutConfig put)
    {
        if (HasPrefix(put.Key))
            return true;
        if (CountsAsSecret(put.Key) && RecordMightHaveSecrets(put))
            return true;

        // Plaintext that looks encrypted must be encrypted too, or a read would mistake it for a corrupt secret.
        if (SecretKey.IsEncrypted(put.Value.Span))
            return true;

        return DefinesSecret(put.Key, put.Value.Span);
    }

    /// <summary>
    /// Returns whether a put writes rollout data that might contain a secret. Other records stay plaintext, so that a
    /// rollout can be dropped without the key. The reason for an automatic drop can quote any setting.
    /// </summary>
    private bool RecordMightHaveSecrets(PutConfig put)
    {
        if (!ReleaseNames.IsRelease(put.Key) || EmptyRolloutRecorder.IsMarker(put.Key))
            return false;
        if (StoredRollout.IsDraftKey(put.Key) || StoredRollout.Read(put.Key, put.Value.Span) is not { } record)
            return true;

        bool isAutomaticDrop = record.Reason?.StartsWith("by ", StringComparison.Ordinal) == false;
        return isAutomaticDrop || record.Changes.Any(change => (change.Before ?? change.After) is not null && Protects(change));
    }

    /// <summary>Returns whether a key literally begins with a secret prefix, even without an encryption key.</summary>
    public bool HasPrefix(string key) => prefixes.Any(prefix => key.StartsWith(prefix, StringComparison.Ordinal));

    // A settings rollout can contain secret values, so it counts as secret whenever any silo has an encryption key.
    private bool CountsAsSecret(string key) =>
        HasPrefix(key) || (ReleaseNames.IsRelease(key) && IsKeyInUse);

    /// <summary>
    /// Validates a write of a secret value on a silo that has no encryption key. If another silo has a key, the result
    /// is <c>StorageUnavailable</c>, which makes the .NET client try another silo.
    /// </summary>
    private (ErrorCode Code, string Message)? CheckWithoutKey(PutConfig put) => others() is [var other, ..]
        ? (ErrorCode.StorageUnavailable,
            $"This server has no encryption key and would store the secret value of {put.Key} as plaintext. "
            + $"Configure it with the key file of server {other.Silo}.")
        : Options?.MissingKeyId > 0
            ? (ErrorCode.InvalidRequest, $"{put.Key} was not written, because the cluster encrypts secrets and Coordinator:Secrets:KeyFile cannot be used.")
        : SecretKey.IsEncrypted(put.Value.Span)
            ? (ErrorCode.InvalidRequest, $"The value of {put.Key} cannot be stored because it begins with the bytes that mark an encrypted value.")
            : null;

    // A rollout's record can contain secret values, even if no encryption key is configured.
    private bool IsMarked(ConfigEntry? entry) =>
        entry is not null && (IsEncrypted(entry) || DefinesSecret(entry.Key, entry.Value.Span) || ReleaseNames.IsRelease(entry.Key));

    private bool NeedsEncryption(ConfigEntry entry) =>
        Keys.Count > 0 && !IsEncrypted(entry) && !ReleaseNames.IsRelease(entry.Key) && MustEncrypt(new PutConfig { Key = entry.Key, Value = entry.Value });

    private static bool IsEncrypted(ConfigEntry? entry) => entry is not null && SecretKey.IsEncrypted(entry.Value.Span);

    /// <summary>Decrypts the entries in place.</summary>
    /// <returns>Null on success, otherwise an error that names the unreadable value.</returns>
    private (ErrorCode Code, string Message)? RevealAll(IEnumerable<ConfigEntry?> entries)
    {
        if (entries.FirstOrDefault(entry => !TryReveal(entry)) is not { } unreadable)
            return null;
        if (Keys.Count == 0 && Offline is not null)
            return Offline.CheckRead(unreadable.Key);
        uint id = SecretKey.IdOf(unreadable.Value.Span);
        bool isKnownElsewhere = Keys.All(key => key.Id != id) && others().Any(other => other.Key == id);
        return (isKnownElsewhere ? ErrorCode.StorageUnavailable : ErrorCode.Internal,
            $"The secret value of {unreadable.Key} cannot be decrypted. This server lacks the key that encrypted it, or the value was altered. "
            + (Options?.Configured?.Problem is null ? "Check Coordinator:Secrets:KeyFile." : "The file in Coordinator:Secrets:KeyFile cannot be used."));
    }

    private bool TryReveal(ConfigEntry? entry)
    {
        entry?.Secret = IsMarked(entry);
        if (!IsEncrypted(entry))
            return true;
        uint id = SecretKey.IdOf(entry!.Value.Span);
        if (Keys.FirstOrDefault(key => key.Id == id)?.Decrypt(entry.Key, entry.Value.Span) is not { } value)
            return false;
        entry.Value = UnsafeByteOperations.UnsafeWrap(value);
        return true;
    }

    private sealed class KeysOf(IReadOnlyList<ReadOnlyMemory<byte>> given)
    {
        public IReadOnlyList<SecretKey> Keys { get; } = [.. given.Select(key => new SecretKey(key.Span))];

        public bool IsMadeOf(IReadOnlyList<ReadOnlyMemory<byte>> others) => ReferenceEquals(given, others);
    }
}
