using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Silo.Http;
using Google.Protobuf;
using Google.Protobuf.Collections;

namespace Coordinator.Silo.Access;

/// <summary>
/// Encrypts the values of secret keys before they are proposed, and decrypts them for those who may read them. Invariant: the log, the
/// databases, snapshots and other silos' connections never have such a value as it is, once any silo has a key; and nobody is given an
/// encrypted value for the value.
/// </summary>
/// <param name="keys">The first one encrypts, all decrypt. None: values are kept as they are, unless another silo encrypts.</param>
/// <param name="prefixes">Keys that begin with one of them are secret.</param>
/// <param name="others">The keys that other silos encrypt with.</param>
internal sealed class SecretValues(Func<IReadOnlyList<SecretKey>> keys, IReadOnlyList<string> prefixes, Func<IReadOnlyList<SiloSecretKey>> others)
{
    private IReadOnlyList<SecretKey> Keys => keys();

    public static SecretValues Of(HttpInterfaceOptions options, IReadOnlyList<GroupGateway> gateways)
    {
        // The options may get others while the silo runs.
        KeysOf known = new(options.SecretKeys);
        return new(
            () => (known.IsMadeOf(options.SecretKeys) ? known : known = new KeysOf(options.SecretKeys)).Keys, options.SecretPrefixes,
            () => gateways[0].SecretKeys());
    }

    public bool IsSecret(string key) => Keys.Count > 0 && IsBelowPrefix(key);

    /// <summary>Without a key here, those that another silo has encrypted.</summary>
    public bool IsSecret(ConfigEntry entry) => Keys.Count > 0 ? IsSecret(entry.Key) : IsEncrypted(entry);

    /// <summary>Another command than the one given, which may be sent again.</summary>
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

    /// <summary>Encrypted values can't be compared: the same one has other bytes each time.</summary>
    public (ErrorCode Code, string Message)? Check(Command command)
    {
        if (command.Transaction?.Compares.FirstOrDefault(compare => compare.TargetCase == Compare.TargetOneofCase.Value && IsSecret(compare.Key)) is { } compared)
            return (ErrorCode.InvalidRequest, $"The value of {compared.Key} is secret and can't be compared: compare its version.");
        if (Keys.Count == 0 && PutsOf(command).FirstOrDefault(MustEncrypt) is { } bare)
            return CheckWithoutKey(bare);
        if (PutsOf(command).FirstOrDefault(put => MustEncrypt(put) && put.Value.Length > Limits.ValueBytesMax - SecretKey.Overhead) is { } put)
            return (ErrorCode.ValueTooLarge, $"The value has {put.Value.Length} bytes; of a secret one at most {Limits.ValueBytesMax - SecretKey.Overhead} are kept.");
        return null;
    }

    public CommandAnswer Reveal(CommandAnswer answer)
    {
        if (answer.Result?.Operations.Any(operation => IsEncrypted(operation.Entry)) != true)
            return answer;
        CommandAnswer revealed = answer.Clone();
        return RevealAll(revealed.Result.Operations.Select(operation => operation.Entry)) is { } unreadable
            ? new CommandAnswer { Result = new CommandResult { Error = ErrorCode.OutcomeUnknown }, Message = $"It was done, but {unreadable.Message}" }
            : revealed;
    }

    /// <param name="showsSecrets">False: nobody will be shown the values of secret keys, and they stay as they are.</param>
    public QueryAnswer Reveal(QueryAnswer answer, bool showsSecrets = true)
    {
        bool IsShown(ConfigEntry entry) => showsSecrets || !IsSecret(entry);
        if (!answer.Entries.Any(entry => IsShown(entry) && IsEncrypted(entry)))
            return answer;
        QueryAnswer revealed = answer.Clone();
        return RevealAll(revealed.Entries.Where(IsShown)) is { } unreadable
            ? new QueryAnswer { Position = answer.Position, Error = unreadable.Code, Message = unreadable.Message }
            : revealed;
    }

    public WatchPage Reveal(WatchPage page)
    {
        if (!page.Events.Any(one => IsEncrypted(one.Entry) || IsEncrypted(one.Previous)))
            return page;
        WatchPage revealed = page.Clone();
        return RevealAll(revealed.Events.SelectMany(one => new[] { one.Entry, one.Previous })) is { } unreadable
            ? new WatchPage { Position = page.Position, Error = unreadable.Code, Message = unreadable.Message }
            : revealed;
    }

    private static IEnumerable<PutConfig> PutsOf(Command command) => command.OperationCase switch
    {
        Command.OperationOneofCase.PutConfig => [command.PutConfig],
        Command.OperationOneofCase.Transaction => PutsOf(command.Transaction.Then).Concat(PutsOf(command.Transaction.Else)),
        _ => [],
    };

    private static IEnumerable<PutConfig> PutsOf(RepeatedField<ConfigOperation> operations) =>
        operations.Where(operation => operation.OperationCase == ConfigOperation.OperationOneofCase.Put).Select(operation => operation.Put);

    // What looks encrypted and isn't would be taken for a damaged secret when it is read.
    private bool MustEncrypt(PutConfig put) => IsBelowPrefix(put.Key) || SecretKey.IsEncrypted(put.Value.Span);

    // A release may have secret values among others. Without a key none is kept from anybody.
    private bool IsBelowPrefix(string key) =>
        prefixes.Any(prefix => key.StartsWith(prefix, StringComparison.Ordinal)) || (ReleaseNames.IsRelease(key) && (Keys.Count > 0 || others().Count > 0));

    /// <summary>The .NET client goes on to another silo.</summary>
    private (ErrorCode Code, string Message)? CheckWithoutKey(PutConfig put) => others() is [var other, ..]
        ? (ErrorCode.StorageUnavailable,
            $"This silo has no key for secret values, and would keep that of {put.Key} as it is: give it the key file that silo {other.Silo} has.")
        : SecretKey.IsEncrypted(put.Value.Span)
            ? (ErrorCode.InvalidRequest, $"The value of {put.Key} begins as encrypted ones do: nobody could tell it from them.")
            : null;

    private static bool IsEncrypted(ConfigEntry? entry) => entry is not null && SecretKey.IsEncrypted(entry.Value.Span);

    /// <returns>Null, or which value can't be read and why.</returns>
    private (ErrorCode Code, string Message)? RevealAll(IEnumerable<ConfigEntry?> entries)
    {
        if (entries.FirstOrDefault(entry => !TryReveal(entry)) is not { } unreadable)
            return null;
        uint id = SecretKey.IdOf(unreadable.Value.Span);
        bool isKnownElsewhere = Keys.All(key => key.Id != id) && others().Any(other => other.Key == id);
        return (isKnownElsewhere ? ErrorCode.StorageUnavailable : ErrorCode.Internal,
            $"the secret value of {unreadable.Key} can't be decrypted: this silo lacks the key that it was encrypted with, or the value was altered.");
    }

    private bool TryReveal(ConfigEntry? entry)
    {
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
