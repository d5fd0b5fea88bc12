using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;

namespace Coordinator.Contracts;

/// <summary>Encrypts and decrypts configuration values with one AES-256-GCM key.</summary>
/// <remarks>
/// An encrypted value is bound to the name of its configuration entry and cannot be decrypted under another name. The
/// same request always produces the same ciphertext. An encrypted value consists of <see cref="Mark"/>, the key ID, the
/// nonce, the tag and the ciphertext. In a detected password, four zero bytes precede the key ID. They mark the
/// value as an otherwise ordinary setting.
/// </remarks>
internal sealed class SecretKey
{
    public const int MinBytes = 32;
    public const int Overhead = 4 + sizeof(uint) + NonceBytes + TagBytes;
    public const int PasswordOverhead = Overhead + sizeof(uint);

    private const int NonceBytes = 12;
    private const int TagBytes = 16;

    private readonly byte[] _encryption;
    private readonly byte[] _nonces;

    public SecretKey(ReadOnlySpan<byte> secret)
    {
        byte[] Derive(ReadOnlySpan<byte> secret, string purpose, int length)
        {
            byte[] derived = new byte[length];
            HKDF.DeriveKey(HashAlgorithmName.SHA256, secret, derived, salt: [], Encoding.ASCII.GetBytes($"coordinator value {purpose}"));
            return derived;
        }
        _encryption = Derive(secret, "encryption", 32);
        _nonces = Derive(secret, "nonces", 32);
        Id = BinaryPrimitives.ReadUInt32LittleEndian(Derive(secret, "id", sizeof(uint)));
    }

    /// <summary>
    /// The id of this encryption key. It is stored in each encrypted value and does not reveal the key.
    /// </summary>
    public uint Id { get; }

    /// <summary>Returns the id of the key that is used for encryption, or 0 if there are no keys.</summary>
    public static uint IdOfFirst(IReadOnlyList<ReadOnlyMemory<byte>> secrets) => secrets.Count == 0 ? 0 : new SecretKey(secrets[0].Span).Id;

    public static IReadOnlyList<uint> IdsOf(IReadOnlyList<ReadOnlyMemory<byte>> secrets) => [.. secrets.Select(secret => new SecretKey(secret.Span).Id)];

    /// <summary>The first bytes of every encrypted value. They are not valid text in any common encoding.</summary>
    public static ReadOnlySpan<byte> Mark => [0xC1, 0x00, 0xFF, 0x01];

    private static ReadOnlySpan<byte> PasswordMark => [0xC1, 0x00, 0xFF, 0x01, 0, 0, 0, 0];

    public static bool IsEncrypted(ReadOnlySpan<byte> value) => value.Length >= Overhead && value.StartsWith(Mark);

    public static bool IsEncryptedPassword(ReadOnlySpan<byte> value) => value.Length >= PasswordOverhead && value.StartsWith(PasswordMark);

    public static uint IdOf(ReadOnlySpan<byte> encrypted) => BinaryPrimitives.ReadUInt32LittleEndian(AlignKeyId(encrypted)[Mark.Length..]);

    public byte[] EncryptPassword(string name, long sessionId, long requestId, ReadOnlySpan<byte> value) =>
        [.. PasswordMark, .. Encrypt(name, sessionId, requestId, value).AsSpan(Mark.Length)];

    public byte[] Encrypt(string name, long sessionId, long requestId, ReadOnlySpan<byte> value)
    {
        byte[] label = Encoding.UTF8.GetBytes(name);
        byte[] encrypted = new byte[Overhead + value.Length];
        Mark.CopyTo(encrypted);
        BinaryPrimitives.WriteUInt32LittleEndian(encrypted.AsSpan(Mark.Length), Id);
        Span<byte> nonce = encrypted.AsSpan(Mark.Length + sizeof(uint), NonceBytes);
        // Derive the nonce from all inputs, so that it repeats only for the same value in the same request.
        using (var hash = IncrementalHash.CreateHMAC(HashAlgorithmName.SHA256, _nonces))
        {
            Span<byte> numbers = stackalloc byte[3 * sizeof(long)];
            BinaryPrimitives.WriteInt64LittleEndian(numbers, sessionId);
            BinaryPrimitives.WriteInt64LittleEndian(numbers[sizeof(long)..], requestId);
            BinaryPrimitives.WriteInt64LittleEndian(numbers[(2 * sizeof(long))..], label.Length);
            hash.AppendData(numbers);
            hash.AppendData(label);
            hash.AppendData(value);
            hash.GetHashAndReset().AsSpan(0, NonceBytes).CopyTo(nonce);
        }
        using AesGcm aes = new(_encryption, TagBytes);
        aes.Encrypt(nonce, value, encrypted.AsSpan(Overhead), encrypted.AsSpan(Overhead - TagBytes, TagBytes), label);
        return encrypted;
    }

    /// <summary>Decrypts a value.</summary>
    /// <returns>
    /// The plaintext, or null if the value was altered or was encrypted for a different configuration key.
    /// </returns>
    public byte[]? Decrypt(string name, ReadOnlySpan<byte> encrypted)
    {
        encrypted = AlignKeyId(encrypted);
        byte[] value = new byte[encrypted.Length - Overhead];
        using AesGcm aes = new(_encryption, TagBytes);
        try
        {
            aes.Decrypt(
                encrypted.Slice(Mark.Length + sizeof(uint), NonceBytes), encrypted[Overhead..], encrypted.Slice(Overhead - TagBytes, TagBytes),
                value, Encoding.UTF8.GetBytes(name));
            return value;
        }
        catch (AuthenticationTagMismatchException)
        {
            return null;
        }
    }

    /// <summary>Skips bytes so that the key ID has the same offset in secrets and passwords.</summary>
    private static ReadOnlySpan<byte> AlignKeyId(ReadOnlySpan<byte> encrypted) => IsEncryptedPassword(encrypted) ? encrypted[sizeof(uint)..] : encrypted;
}
