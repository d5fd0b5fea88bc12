namespace Coordinator.Tests;

/// <summary>
/// Marks a test or class that needs Linux, for example for signals, shell scripts or <c>/proc</c>. On other systems,
/// <see cref="TestPrerequisites"/> reports it as skipped. The category "Processes" implies this attribute.
/// </summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class LinuxOnlyAttribute : Attribute;
