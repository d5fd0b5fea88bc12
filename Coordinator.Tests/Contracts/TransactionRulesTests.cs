using Coordinator.Contracts;
using Google.Protobuf;

namespace Coordinator.Tests.Contracts;

public sealed class TransactionRulesTests
{
    [Fact]
    public void A_transaction_has_at_most_128_compares_and_operations_in_total()
    {
        var transaction = new Transaction();
        for (int i = 0; i < 43; i++)
            transaction.Compares.Add(new Compare { Key = "k", Exists = true });
        for (int i = 0; i < 43; i++)
            transaction.Then.Add(Put($"k/{i}"));
        for (int i = 0; i < 42; i++)
            transaction.Else.Add(Put($"k/{i}"));
        Expect(ErrorCode.Ok, transaction);
        transaction.Else.Add(Put("k/42"));
        Expect(ErrorCode.TooManyOperations, transaction);
        Expect(ErrorCode.InvalidRequest, new Transaction());
    }

    [Fact]
    public void A_key_can_be_written_only_once_per_branch()
    {
        Expect(ErrorCode.Ok, new Transaction { Then = { Put("a"), Put("b") }, Else = { Put("a"), Delete("b") } });
        Expect(ErrorCode.DuplicateKey, new Transaction { Then = { Put("a"), Put("a") } });
        Expect(ErrorCode.DuplicateKey, new Transaction { Else = { Put("a"), Delete("a") } });
        Expect(ErrorCode.DuplicateKey, new Transaction { Then = { Put("a/b"), DeletePrefix("a/") } });
        Expect(ErrorCode.DuplicateKey, new Transaction { Then = { DeletePrefix("a/"), DeletePrefix("a/b") } });
        Expect(ErrorCode.Ok, new Transaction { Then = { DeletePrefix("a/"), Put("a") } });
    }

    [Fact]
    public void A_nested_transaction_is_rejected_with_NestedTransaction() => Expect(
        ErrorCode.NestedTransaction,
        new Transaction { Then = { new ConfigOperation { Transaction = new Transaction { Then = { Put("a") } } } } });

    [Fact]
    public void A_transaction_must_not_exceed_the_request_size_limit()
    {
        var transaction = new Transaction { Then = { Put("a", Limits.ValueBytesMax), Put("b") } };
        int room = Limits.RequestBytesMax - transaction.CalculateSize();
        // A value of this size needs two more bytes for its length prefix.
        transaction.Then[1].Put.Value = ByteString.CopyFrom(new byte[room - 8]);
        while (transaction.CalculateSize() < Limits.RequestBytesMax)
            transaction.Then[1].Put.ContentType += "x";
        Expect(ErrorCode.Ok, transaction);
        transaction.Then[1].Put.ContentType += "x";
        Expect(ErrorCode.RequestTooLarge, transaction);
    }

    [Fact]
    public void Invalid_operations_and_compares_are_rejected_with_a_specific_error_code()
    {
        Expect(ErrorCode.InvalidRequest, new Transaction { Then = { new ConfigOperation() } });
        Expect(ErrorCode.InvalidRequest, new Transaction { Compares = { new Compare { Key = "k" } } });
        Expect(ErrorCode.InvalidRequest, new Transaction { Compares = { new Compare { Key = "k", Exists = true, Relation = CompareRelation.Less } } });
        Expect(ErrorCode.InvalidRequest, new Transaction { Compares = { new Compare { Key = "k", Exists = true, Relation = (CompareRelation)9 } } });
        Expect(ErrorCode.InvalidName, new Transaction { Compares = { new Compare { Key = "a//b", Exists = true } } });
        Expect(ErrorCode.InvalidName, new Transaction { Then = { Put("a//b") } });
        Expect(ErrorCode.InvalidName, new Transaction { Then = { new ConfigOperation { Get = new ReadKey { Key = "" } } } });
        Expect(ErrorCode.InvalidRequest, new Transaction { Then = { DeletePrefix("") } });
        Expect(ErrorCode.ValueTooLarge, new Transaction { Then = { Put("a", Limits.ValueBytesMax + 1) } });
        ConfigOperation conditional = Put("a");
        conditional.Put.ExpectedVersion = 0;
        Expect(ErrorCode.InvalidRequest, new Transaction { Then = { conditional } });
    }

    [Fact]
    public void Binding_a_key_to_a_session_requires_a_session_id()
    {
        var put = new PutConfig { Key = "k", BindSession = true };
        var transaction = new Transaction { Then = { new ConfigOperation { Put = put } } };
        Expect(ErrorCode.InvalidRequest, new Command { PutConfig = put });
        Expect(ErrorCode.Ok, new Command { SessionId = 7, PutConfig = put });
        Expect(ErrorCode.InvalidRequest, new Command { Transaction = transaction });
        Expect(ErrorCode.Ok, new Command { SessionId = 7, Transaction = transaction });
    }

    [Fact]
    public void Out_of_range_revisions_and_versions_are_rejected()
    {
        Expect(ErrorCode.InvalidRequest, new Command { CompactConfig = new CompactConfig() });
        Expect(ErrorCode.InvalidRequest, new Command { RollBackConfig = new RollBackConfig { Prefix = "a" } });
        Expect(ErrorCode.Ok, new Command { RollBackConfig = new RollBackConfig { Revision = 1 } });
        Expect(ErrorCode.InvalidRequest, new Command { PutConfig = new PutConfig { Key = "k", ExpectedVersion = -1 } });
        Assert.Equal(
            ErrorCode.InvalidRequest, QueryRules.Check(new Query { GetConfig = new GetConfig { Key = "k", Revision = -1 } })?.Code);
    }

    private static ConfigOperation Put(string key, int bytes = 0) =>
        new() { Put = new PutConfig { Key = key, Value = ByteString.CopyFrom(new byte[bytes]) } };

    private static ConfigOperation Delete(string key) => new() { Delete = new DeleteConfig { Key = key } };

    private static ConfigOperation DeletePrefix(string prefix) =>
        new() { DeletePrefix = new DeletePrefix { Prefix = prefix } };

    private static void Expect(ErrorCode expected, Transaction transaction) =>
        Expect(expected, new Command { Transaction = transaction });

    private static void Expect(ErrorCode expected, Command command) =>
        Assert.Equal(expected, CommandRules.Check(command)?.Code ?? ErrorCode.Ok);
}
