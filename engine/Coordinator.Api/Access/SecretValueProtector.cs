using Coordinator.Api.Rollouts;
using Coordinator.Client.Errors;
using Coordinator.Contracts;
using Coordinator.Contracts.Settings;
using Coordinator.Peers.Gateway;
using Coordinator.Peers.Groups;
using Coordinator.Replica.State;
using Coordinator.Settings.Rollouts;
using Coordinator.Settings.Values;
using Coordinator.Silo.Http;
using Google.Protobuf;
using Google.Protobuf.Collections;

namespace Coordinator.Api.Access;

/// <summary>
/// Encrypts secret configuration values before they are written to the Raft log, and decrypts them for authorized
/// readers.
/// </summary>
/// <remarks>
/// Once any silo has an encryption key, new secret values never appear as plaintext in the log, databases, snapshots or
/// links between silos. A server never returns ciphertext in place of a value. A key is secret if it defines a setting
/// under a secret prefix. A detected password is encrypted too, but callers see it as an ordinary value.
/// </remarks>
/// <param name="keys">
/// Returns this silo's encryption keys. The first key encrypts, and all keys can decrypt. Without a key, the silo
/// generates one if its options allow that, and otherwise rejects secrets.
/// </param>
/// <param name="prefixes">The prefixes of secret configuration keys.</param>
/// <param name="others">Returns the ids of the encryption keys that other silos use.</param>
internal sealed class SecretValueProtector(Func<IReadOnlyList<SecretKey>> keys, IReadOnlyList<string> prefixes, Func<IReadOnlyList<SiloEncryptionKeyId>> others)
{
    private readonly GeneratedKeyCache _generated = new();

    /// <summary>Whether <see cref="ReadRecordedKeyAsync"/> must precede a write that can involve a secret.</summary>
    public bool NeedsRecordedKey => Options?.Unusable is { HasRecordedKeyId: false };

    /// <summary>Whether this or another process of the cluster has an encryption key.</summary>
    private bool IsKeyInUse => HasKey || others().Count > 0 || Options?.MissingKeyId > 0;

    /// <summary>Whether this silo has a configured key, or is allowed to generate one.</summary>
    private bool HasKey => Keys.Count > 0 || Options?.UsesGeneratedKey == true;

    /// <summary>Whether this silo can encrypt. A generated key never replaces another silo's configured key.</summary>
    private bool CanEncrypt => Keys.Count > 0 || (HasKey && others().Count == 0);

    private IReadOnlyList<SecretKey> Keys => keys();

    private string KeyAdvice => Offline is null ? EffectiveSecretOptions.KeyAdviceFor(Options?.Unusable) : CoordctlOfflineSecretPolicy.NewKeyAdvice;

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
    public async Task<QueryResponse?> ReadRecordedKeyAsync(GroupGateway group, CancellationToken cancellationToken)
    {
        Query query = new() { Identity = FailedRolloutCanceler.Cluster.Identity, InspectSecrets = new InspectSecrets() };
        QueryResponse response = await group.QueryAsync(query, cancellationToken);
        if (response.Error != ErrorCode.Ok)
            return response;

        Options?.Unusable?.SetRecordedKeyId(response.SecretPrefixes?.KeyId ?? 0);
        return null;
    }

    /// <summary>Returns whether a comparison needs the <see cref="EncryptedValueComparer"/>.</summary>
    public bool MightCompareCiphertext(Compare compare) => compare.TargetCase == Compare.TargetOneofCase.Value
        && (PasswordClassifier.MightAffect(compare) || (CanBeSecret(compare.Key) && !ValidationRules.IsRecord(compare.Key)));

    private bool CanBeSecret(string key) => prefixes.Any(prefix => SettingPrefix.CanMatch(prefix, key));

    /// <summary>Returns whether a key can be secret although it does not literally begin with a prefix.</summary>
    private bool IsOtherSpelling(string key) => CanBeSecret(key) && !HasPrefix(key);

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
        if (!RolloutNames.IsRollout(put.Key) || StoredRollout.Read(put.Key, put.Value.Span) is not { State: RolloutState.Checking or RolloutState.Out } rollout)
            return null;

        return rollout.Changes.FirstOrDefault(change => change.After is not null && DefinesSecret(change.Key, change.After.ToBytes()))?.Key;
    }

    public bool IsSecret(string key) => HasKey && CountsAsSecret(key);

    /// <summary>Returns whether a value that has been decrypted for a reader is secret.</summary>
    public bool IsSecret(string key, ReadOnlySpan<byte> value) => IsSecret(key) || (HasKey && DefinesSecret(key, value));

    /// <summary>
    /// Returns whether the configuration entry is secret. If this silo has no encryption key, an entry is secret if
    /// another silo has encrypted it. A password counts only if this silo cannot decrypt it.
    /// </summary>
    public bool IsSecret(ConfigEntry entry)
    {
        if (IsSecret(entry.Key))
            return true;

        return SecretKey.IsEncryptedPassword(entry.Value.Span) ? LacksKey(entry) : IsEncrypted(entry) && (!HasKey || IsOtherSpelling(entry.Key));
    }

    /// <summary>
    /// Returns the command with its secrets and passwords encrypted. The original is not modified, because it may be
    /// sent again.
    /// </summary>
    /// <exception cref="Client.CoordinatorException">A value cannot be encrypted now.</exception>
    public async ValueTask<Command> ProtectAsync(GroupGateway group, Command command, CancellationToken abandoned)
    {
        bool isWrite = command.OperationCase is Command.OperationOneofCase.PutConfig or Command.OperationOneofCase.Transaction;
        if (!isWrite || !(IsKeyInUse || Offline is { IsKeyInUse: true } || NeedsRecordedKey))
            return command;

        PutConfig[] passwords = [.. PutsOf(command).Where(IsPassword)];
        bool needsGeneratedKey = Keys.Count == 0 && (passwords.Length > 0 || PutsOf(command).Any(MustEncrypt)) && CanEncrypt;
        if (passwords.Length == 0 && !needsGeneratedKey)
            return Encrypt(command, Keys is [var first, ..] ? first : null, []);

        // The result is not cached, because a restore can lower the level.
        QueryResponse state = await _generated.InspectAsync(group, isSerializable: false, abandoned);
        if (state.Error != ErrorCode.Ok)
            throw CoordinatorExceptionFactory.Of(state.Error, state.Message);

        Options?.Unusable?.SetRecordedKeyId(state.SecretPrefixes?.KeyId ?? 0);
        return state.FeatureLevel >= FeatureLevels.EncryptedPasswords ? EncryptAll(command, passwords, state) : EncryptForPreviousRelease(command);
    }

    private Command EncryptAll(Command command, PutConfig[] passwords, QueryResponse state)
    {
        if (!CanEncrypt)
        {
            ThrowIfRejected(Offline?.CheckWithoutKey(passwords) ?? passwords.Select(CheckKeyElsewhere).FirstOrDefault());
            return command;
        }

        ThrowIfRejected(CheckSizes(passwords, SecretKey.PasswordOverhead));
        if (Keys is [var configured, ..])
            return Encrypt(command, configured, passwords);

        ByteString generated = _generated.Choose(state);
        Command encrypted = Encrypt(command, new SecretKey(generated.Span), passwords);
        (encrypted.SecretPrefixes ??= new()).GeneratedKeys.Add(generated);
        return encrypted;
    }

    /// <summary>The previous release can read neither an encrypted password nor a generated key.</summary>
    private Command EncryptForPreviousRelease(Command command)
    {
        if (Keys is [var configured, ..])
            return Encrypt(command, configured, []);

        if (CanEncrypt)
            ThrowIfRejected(CheckForMark(command));
        return command;
    }

    /// <summary>Returns a copy in which the secrets and the given puts are encrypted, unless there are none.</summary>
    private Command Encrypt(Command command, SecretKey? key, PutConfig[] passwords)
    {
        if (key is null || (passwords.Length == 0 && !PutsOf(command).Any(MustEncrypt)))
            return command;

        Command encrypted = command.Clone();
        foreach (PutConfig put in PutsOf(encrypted))
        {
            if (MustEncrypt(put))
                put.Value = UnsafeByteOperations.UnsafeWrap(key.Encrypt(put.Key, command.SessionId, command.RequestId, put.Value.Span));
            else if (passwords.Contains(put))
                put.Value = UnsafeByteOperations.UnsafeWrap(key.EncryptPassword(put.Key, command.SessionId, command.RequestId, put.Value.Span));
        }
        return encrypted;
    }

    private static void ThrowIfRejected((ErrorCode Code, string Message)? rejection)
    {
        if (rejection is var (code, message))
            throw CoordinatorExceptionFactory.Of(code, message);
    }

    /// <summary>Validates a command that involves secret values.</summary>
    public (ErrorCode Code, string Message)? Check(Command command)
    {
        // The EncryptedValueComparer cannot guard against a concurrent change of a record.
        if (command.Transaction?.Compares.FirstOrDefault(
            compare => compare.TargetCase == Compare.TargetOneofCase.Value && ValidationRules.IsRecord(compare.Key) && IsSecret(compare.Key)) is { } compared)
        {
            return (ErrorCode.InvalidRequest, $"The value of {compared.Key} is secret and cannot be compared. Compare its version instead.");
        }
        if (Keys.Count == 0 && Offline is { } offline && (offline.IsKeyInUse || offline.CopiesCiphertext))
            return offline.CheckWithoutKey(PutsOf(command).Where(one => MustEncrypt(one) || RecordMightHaveSecrets(one)));
        if (command.OperationCase is not (Command.OperationOneofCase.PutConfig or Command.OperationOneofCase.Transaction))
            return null;

        IEnumerable<PutConfig> secrets = PutsOf(command).Where(MustEncrypt);
        if (!secrets.Any() || CanEncrypt)
            return CheckSizes(secrets, SecretKey.Overhead) ?? (HasKey ? null : CheckForPlaintext(command));

        return CheckKeyElsewhere(secrets.First()) ?? CheckForPlaintext(command) ?? CheckForMark(command);
    }

    /// <summary>Marks and reveals the values that <c>encrypt-secrets</c> must replace, and omits all others.</summary>
    public QueryResponse MarkUnencrypted(QueryResponse response)
    {
        if (!CanEncrypt)
        {
            string message = $"Nothing can be encrypted without an encryption key. {KeyAdvice}";
            return new QueryResponse { Position = response.Position, Error = ErrorCode.InvalidRequest, Message = message };
        }

        QueryResponse marked = response.Clone();
        foreach (ConfigEntry entry in EntriesOf(marked).OfType<ConfigEntry>())
        {
            entry.NeedsEncryption = IsEncrypted(entry)
                ? Keys.Count > 0 && _generated.Find(SecretKey.IdOf(entry.Value.Span)) is not null
                : entry.Version > 0 && (DefinesSecret(entry.Key, entry.Value.Span) || PasswordClassifier.HasPassword(entry.Key, entry.Value.Span));
            if (!entry.NeedsEncryption || !TryReveal(entry))
                (entry.NeedsEncryption, entry.Value) = (false, ByteString.Empty);
        }
        return marked;
    }

    /// <summary>Reads the generated keys that <c>Reveal</c> needs for a response.</summary>
    public ValueTask LoadKeysAsync(GroupGateway group, QueryResponse response, CancellationToken abandoned) =>
        response.ConfigChanges.Count > 0 || response.Entries.Any(IsEncrypted) ? LoadKeysAsync(group, EntriesOf(response), abandoned) : default;

    /// <inheritdoc cref="LoadKeysAsync(GroupGateway, QueryResponse, CancellationToken)"/>
    public ValueTask LoadKeysAsync(GroupGateway group, CommandResponse response, CancellationToken abandoned) =>
        response.Result is { Operations.Count: > 0 } result ? LoadKeysAsync(group, result.Operations.Select(one => one.Entry), abandoned) : default;

    /// <inheritdoc cref="LoadKeysAsync(GroupGateway, QueryResponse, CancellationToken)"/>
    public ValueTask LoadKeysAsync(GroupGateway group, WatchPage page, CancellationToken abandoned) =>
        page.Events.Any(one => IsEncrypted(one.Entry) || IsEncrypted(one.Previous))
            ? LoadKeysAsync(group, page.Events.SelectMany(one => new[] { one.Entry, one.Previous }), abandoned)
            : default;

    private async ValueTask LoadKeysAsync(GroupGateway group, IEnumerable<ConfigEntry?> entries, CancellationToken abandoned)
    {
        // A local read works without a quorum, but the local replica might be behind the one that has responded.
        if (entries.Any(LacksKey))
            await _generated.InspectAsync(group, isSerializable: true, abandoned);
        if (entries.Any(LacksKey) && group.IsReady)
            await _generated.InspectAsync(group, isSerializable: false, abandoned);
    }

    public CommandResponse Reveal(CommandResponse response)
    {
        if (response.Result?.Operations.Any(operation => IsMarked(operation.Entry)) != true)
            return response;
        CommandResponse revealed = response.Clone();
        return RevealAll(revealed.Result.Operations.Select(operation => operation.Entry)) is { } unreadable
            ? new CommandResponse
            {
                Result = new CommandResult { Error = ErrorCode.OutcomeUnknown },
                Message = $"The command was applied. {unreadable.Message}",
            }
            : revealed;
    }

    /// <summary>Decrypts the values in a query response, and marks the secret ones.</summary>
    /// <param name="showsSecrets">
    /// False to leave the values of secret keys encrypted because no caller will see them.
    /// </param>
    public QueryResponse Reveal(QueryResponse response, bool showsSecrets = true)
    {
        bool IsShown(ConfigEntry entry) => showsSecrets || !IsSecret(entry);
        if (response.ConfigChanges.Count == 0 && !response.Entries.Any(IsMarked))
            return response;
        QueryResponse revealed = response.Clone();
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
            ? new QueryResponse { Position = response.Position, Error = unreadable.Code, Message = unreadable.Message }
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
        if (!RolloutNames.IsRollout(put.Key) || EmptyRolloutRecorder.IsMarker(put.Key))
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
        HasPrefix(key) || (RolloutNames.IsRollout(key) && IsKeyInUse);

    /// <summary>
    /// Rejects a write on a silo that lacks the cluster's encryption key. If another silo has a key, the result is
    /// <c>StorageUnavailable</c>, which makes the .NET client try another silo.
    /// </summary>
    private (ErrorCode Code, string Message)? CheckKeyElsewhere(PutConfig put)
    {
        if (others() is [var other, ..])
        {
            return (ErrorCode.StorageUnavailable,
                $"This server has no encryption key and would store the secret value of {put.Key} as plaintext. "
                + $"Configure it with the key file of server {other.Silo}.");
        }

        return Options?.MissingKeyId > 0
            ? (ErrorCode.InvalidRequest, $"{put.Key} was not written, because the cluster encrypts secrets and Coordinator:Secrets:KeyFile cannot be used.")
            : null;
    }

    private (ErrorCode Code, string Message)? CheckForPlaintext(Command command) =>
        PutsOf(command).Select(FindUnencrypted).FirstOrDefault(key => key is not null) is { } secret
            ? (ErrorCode.InvalidRequest, $"{secret} was not written, because it is secret and there is no encryption key. {KeyAdvice}")
            : null;

    private static (ErrorCode Code, string Message)? CheckForMark(Command command) =>
        PutsOf(command).FirstOrDefault(put => SecretKey.IsEncrypted(put.Value.Span)) is { } marked
            ? (ErrorCode.InvalidRequest, $"The value of {marked.Key} cannot be stored because it begins with the bytes that mark an encrypted value.")
            : null;

    private static (ErrorCode Code, string Message)? CheckSizes(IEnumerable<PutConfig> puts, int overhead) =>
        puts.FirstOrDefault(put => put.Value.Length > Limits.ValueBytesMax - overhead) is { } large
            ? (ErrorCode.ValueTooLarge,
                $"The value is {large.Value.Length} bytes long, but the maximum for a secret value is {Limits.ValueBytesMax - overhead} bytes.")
            : null;

    private bool IsPassword(PutConfig put) => PasswordClassifier.HasPassword(put.Key, put.Value.Span) && !MustEncrypt(put);

    private static IEnumerable<ConfigEntry?> EntriesOf(QueryResponse response) =>
        response.Entries.Concat(response.ConfigChanges.SelectMany(change => new[] { change.Entry, change.Previous }));

    private SecretKey? KeyOf(ConfigEntry encrypted)
    {
        uint id = SecretKey.IdOf(encrypted.Value.Span);
        return Keys.FirstOrDefault(key => key.Id == id) ?? _generated.Find(id);
    }

    private bool LacksKey(ConfigEntry? entry) => IsEncrypted(entry) && KeyOf(entry!) is null;

    // A rollout's record can contain secret values, even if no encryption key is configured.
    private bool IsMarked(ConfigEntry? entry) =>
        entry is not null && (IsEncrypted(entry) || DefinesSecret(entry.Key, entry.Value.Span) || RolloutNames.IsRollout(entry.Key));

    private bool NeedsEncryption(ConfigEntry entry) =>
        Keys.Count > 0 && !IsEncrypted(entry) && !RolloutNames.IsRollout(entry.Key) && MustEncrypt(new PutConfig { Key = entry.Key, Value = entry.Value });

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
        if (KeyOf(entry!)?.Decrypt(entry!.Key, entry.Value.Span) is not { } value)
            return false;
        bool isPassword = SecretKey.IsEncryptedPassword(entry.Value.Span);
        entry.Value = UnsafeByteOperations.UnsafeWrap(value);
        entry.Secret = !isPassword || IsMarked(entry);
        return true;
    }

    private sealed class KeysOf(IReadOnlyList<ReadOnlyMemory<byte>> given)
    {
        public IReadOnlyList<SecretKey> Keys { get; } = [.. given.Select(key => new SecretKey(key.Span))];

        public bool IsMadeOf(IReadOnlyList<ReadOnlyMemory<byte>> others) => ReferenceEquals(given, others);
    }
}
