using System.Reflection;
using Coordinator.Tests.Postgres;
using Xunit.Abstractions;
using Xunit.Sdk;

[assembly: TestFramework("Coordinator.Tests.OrderedTestFramework", "Coordinator.Tests")]

namespace Coordinator.Tests;

/// <summary>
/// An xUnit test framework that starts test collections strictly in the order that <see cref="TestOrder"/> defines.
/// With the default runner, a long collection can start late and then delay the end of the test run.
/// </summary>
public sealed class OrderedTestFramework : XunitTestFramework
{
    /// <summary>
    /// The minimum number of thread pool threads per core. Each busy or blocked test occupies a thread. Above the
    /// minimum, the pool adds at most two threads per second, which would stall the servers and clients of concurrent
    /// tests.
    /// </summary>
    private const int ThreadsPerCore = 12;

    private readonly SetupProgressLogger _progress;

    // Diagnostic messages are enabled only for the progress. xUnit's own would report each theory with complex data.
    public OrderedTestFramework(IMessageSink diagnostics)
        : base(new NullMessageSink())
    {
        ChangedNpgsqlDefaults.ApplyModeOfRun();
        _progress = new(diagnostics);
        ThreadPool.GetMinThreads(out _, out int completionPorts);
        ThreadPool.SetMinThreads(ThreadsPerCore * Environment.ProcessorCount, completionPorts);
    }

    protected override ITestFrameworkExecutor CreateExecutor(AssemblyName assemblyName) =>
        new Executor(assemblyName, SourceInformationProvider, DiagnosticMessageSink, _progress);

    private sealed class Executor(AssemblyName name, ISourceInformationProvider sources, IMessageSink diagnostics, SetupProgressLogger progress)
        : XunitTestFrameworkExecutor(name, sources, diagnostics)
    {
        protected override async void RunTestCases(IEnumerable<IXunitTestCase> testCases,
            IMessageSink executionMessageSink, ITestFrameworkExecutionOptions executionOptions)
        {
            TestRun.Start();
            PostgresPrograms.Progress = progress;
            using Runner runner = new(TestAssembly, testCases, DiagnosticMessageSink, executionMessageSink, executionOptions);
            await runner.RunAsync();
        }
    }

    private sealed class Runner(
        ITestAssembly assembly, IEnumerable<IXunitTestCase> cases, IMessageSink diagnostics, IMessageSink messages, ITestFrameworkExecutionOptions options)
        : XunitTestAssemblyRunner(assembly, cases, diagnostics, messages, options)
    {
        protected override async Task<RunSummary> RunTestCollectionsAsync(IMessageBus messageBus, CancellationTokenSource cancellationTokenSource)
        {
            RunSummary all = new();
            TestCases = await TestPrerequisites.CheckAsync(TestCases, messageBus, all, cancellationTokenSource);
            foreach (var collections in OrderTestCollections().GroupBy(collection => RunsAlone(collection.Item1)).OrderBy(kind => kind.Key))
            {
                bool isAlone = collections.Key || ExecutionOptions.DisableParallelizationOrDefault();
                await Parallel.ForEachAsync(
                    collections, new ParallelOptions { MaxDegreeOfParallelism = isAlone ? 1 : ExecutionOptions.MaxParallelThreadsOrDefault() },
                    async (collection, _) =>
                    {
                        RunSummary one = await RunTestCollectionAsync(messageBus, collection.Item1, collection.Item2, cancellationTokenSource);
                        lock (all)
                            all.Aggregate(one);
                    });
            }
            return all;
        }

        private static bool RunsAlone(ITestCollection collection) =>
            collection.CollectionDefinition?.GetCustomAttributes(typeof(CollectionDefinitionAttribute))
                .Any(definition => definition.GetNamedArgument<bool>(nameof(CollectionDefinitionAttribute.DisableParallelization))) ?? false;
    }
}
