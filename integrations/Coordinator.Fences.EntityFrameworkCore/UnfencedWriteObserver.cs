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
        if (!IsObserved(value.Key) || value.Value is not CommandEventData { Context: { } context, CommandSource: not CommandSource.Migrations } command)
            return;
        if (FenceScope.FindUnfencedWriteHandler(context) is not { } handler)
            return;

        bool isUnfenced = FenceExtensions.FindProblem(context) is not null;
        if (isUnfenced && IsWrite(command))
            handler(context);
    }

    public void OnCompleted()
    {
    }

    public void OnError(Exception error)
    {
    }

    private static bool IsWrite(CommandEventData command)
    {
        if (command.CommandSource == CommandSource.SaveChanges)
            return true;

        // A function is assumed to write if its statement is executed instead of queried.
        SqlCommandTraits traits = SqlCommandTraits.Of(command.Command.CommandText);
        bool executesRoutine = traits.Routines.Count > 0 && command.CommandSource == CommandSource.ExecuteSqlRaw;
        return traits.Writes || executesRoutine;
    }

    private static bool IsObserved(string eventName) => eventName == RelationalEventId.CommandExecuting.Name;
}
