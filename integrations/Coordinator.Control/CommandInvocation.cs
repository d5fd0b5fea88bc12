using System.CommandLine;

namespace Coordinator.Control;

/// <summary>The state of one run of a command. The command tree has none.</summary>
internal sealed class CommandInvocation(StopSignalHandler signals) : InvocationConfiguration
{
    private readonly StopSignalHandler _signals = signals;

    public static StopSignalHandler SignalsOf(ParseResult parsed) => ((CommandInvocation)parsed.InvocationConfiguration)._signals;
}
