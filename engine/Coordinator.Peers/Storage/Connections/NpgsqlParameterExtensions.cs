using Npgsql;

namespace Coordinator.Peers.Storage;

internal static class NpgsqlParameterExtensions
{
    /// <summary>Adds the next positional parameter to a parameter collection, inferring its type.</summary>
    public static NpgsqlParameterCollection With<T>(this NpgsqlParameterCollection parameters, T value)
    {
        parameters.Add(new NpgsqlParameter<T> { TypedValue = value });
        return parameters;
    }

    /// <summary>
    /// Adds the next positional parameter, inferring its database type from <typeparamref name="T"/>.
    /// </summary>
    public static NpgsqlCommand Add<T>(this NpgsqlCommand command, T value)
    {
        command.Parameters.Add(new NpgsqlParameter<T> { TypedValue = value });
        return command;
    }

    /// <summary>Adds the next positional parameter to the last command of a batch.</summary>
    public static NpgsqlBatch Add<T>(this NpgsqlBatch batch, T value)
    {
        batch.LastParameters().With(value);
        return batch;
    }

    /// <summary>Returns the parameters of the last command of a batch.</summary>
    public static NpgsqlParameterCollection LastParameters(this NpgsqlBatch batch) => batch.BatchCommands[^1].Parameters;
}
