namespace Coordinator.Control;

internal static class Program
{
    private static Task<int> Main(string[] args)
    {
        Output.EnableBrokenPipeDetection();
        return CommandTree.RunAsync(args);
    }
}
