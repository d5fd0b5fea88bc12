using Xunit.Abstractions;
using Xunit.Sdk;

namespace Coordinator.Tests.Guarantees.Deployments;

/// <summary>Runs the tests of a class in source order, so that every cluster has the same history.</summary>
public sealed class DeclarationOrder : ITestCaseOrderer
{
    public IEnumerable<TTestCase> OrderTestCases<TTestCase>(IEnumerable<TTestCase> testCases)
        where TTestCase : ITestCase => testCases.OrderBy(test => test.TestMethod.Method.ToRuntimeMethod().MetadataToken);
}
