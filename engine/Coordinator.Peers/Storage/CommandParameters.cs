using Npgsql;

namespace Coordinator.Peers.Storage;

internal static class CommandParameters
{
    /// <summary>Adds the next positional parameter to a parameter collection, like <see cref="Add"/>.</summary>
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
}
