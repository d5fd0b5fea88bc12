using System.Diagnostics;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Coordinator.Fences.EntityFrameworkCore;

/// <summary>
/// Reports each write of a context without fences to the <see cref="FenceScope"/> that covers the context. Such a
/// context has no fence interceptor, so this class observes the diagnostic events of the whole process.
/// </summary>
internal sealed class UnfencedWriteObserver : IObserver<DiagnosticListener>, IObserver<KeyValuePair<string, object?>>
{
    private static readonly Lazy<IDisposable> Subscription = new(() => DiagnosticListener.AllListeners.Subscribe(new UnfencedWriteObserver()));

    /// <summary>Starts observing for the lifetime of the process. Later calls have no effect.</summary>
    public static void Start() => _ = Subscription.Value;

    public void OnNext(DiagnosticListener value)
    {
        if (value.Name == DbLoggerCategory.Name)
            value.Subscribe(this, IsObserved);
    }

    /// <summary>Runs before the command is sent, so an exception of the handler prevents the write.</summary>
    public void OnNext(KeyValuePair<string, object?> value)
    {
        // An observer also receives the events that other observers have enabled.
        if (IsObserved(value.Key) && value.Value is CommandEventData { Context: { } context, CommandSource: not CommandSource.Migrations } command
            && FenceScope.FindUnfencedWriteHandler(context) is { } handler && FenceExtensions.FindProblem(context) is not null && IsWrite(command))
        {
            handler(context);
        }
    }

    public void OnCompleted()
    {
    }

    public void OnError(Exception error)
    {
    }

    // A function is assumed to write if its statement is executed instead of queried.
    private static bool IsWrite(CommandEventData command) => command.CommandSource == CommandSource.SaveChanges
        || (SqlCommandTraits.Of(command.Command.CommandText) is var effects
            && (effects.Writes || (effects.Routines.Count > 0 && command.CommandSource == CommandSource.ExecuteSqlRaw)));

    private static bool IsObserved(string eventName) => eventName == RelationalEventId.CommandExecuting.Name;
}
