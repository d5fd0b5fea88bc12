using Coordinator.Server.Instances;
using Coordinator.Tests.Client;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Integrations.InApplication;

public sealed class QuietLoggerFactoryTests
{
    [Fact]
    public void An_exception_from_the_application_logger_does_not_reach_the_server()
    {
        int calls = 0;
        using RecordedLog failing = new(_ => throw new IOException($"The disk is full (call {++calls})."));
        using QuietLoggerFactory loggers = new(failing, isResettable: false);

        loggers.CreateLogger("Coordinator").Log(LogLevel.Error, default, "The database is unavailable.", null, (text, _) => text);

        Assert.Equal(1, calls);
    }
}
