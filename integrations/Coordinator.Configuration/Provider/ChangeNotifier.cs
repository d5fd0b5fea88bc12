using Microsoft.Extensions.Logging;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Notifies the application that its settings have changed. The change handlers run one at a time, and a slow handler
/// does not block the loading of settings. All changes that arrive while the handlers run cause a single further
/// notification. This type is thread-safe.
/// </summary>
internal sealed class ChangeNotifier(Action tell, ILogger log)
{
    /// <summary>The maximum time to wait for the handlers.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private Task? _telling;
    private bool _hasMore;

    /// <summary>
    /// Notifies the application, and completes when the handlers have finished or the wait times out.
    /// </summary>
    public async Task TellAsync()
    {
        Task telling;
        lock (_gate)
        {
            if (_telling is not null)
            {
                _hasMore = true;
                return;
            }
            telling = _telling = Task.Run(Tell);
        }
        try
        {
            await telling.WaitAsync(Patience).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            SettingsLog.ListenerSlow(log, Patience.TotalSeconds);
        }
    }

    private void Tell()
    {
        do
        {
            try
            {
                tell();
            }
            // A failing handler must not prevent later notifications.
            catch (Exception e)
            {
                SettingsLog.ListenerFailed(log, e);
            }
        }
        while (IsAskedAgain());
    }

    private bool IsAskedAgain()
    {
        lock (_gate)
        {
            if (!_hasMore)
                _telling = null;
            bool isAsked = _hasMore;
            _hasMore = false;
            return isAsked;
        }
    }
}
