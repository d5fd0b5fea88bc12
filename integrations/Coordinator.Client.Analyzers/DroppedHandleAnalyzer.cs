using System.Collections.Immutable;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace Coordinator.Client.Analyzers;

/// <summary>
/// Reports a lock handle that is discarded without being disposed. The lock would stay held until the handle is
/// garbage-collected. A handle that is passed to other code is not reported, because that code might dispose the
/// handle.
/// </summary>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
public sealed class DroppedHandleAnalyzer : DiagnosticAnalyzer
{
    private static readonly DiagnosticDescriptor Dropped = new(
        "COORD001",
        "Dispose Coordinator handles",
        "The handle that {0} returns is never disposed, so it stays held until it is garbage-collected. Assign it to an 'await using' variable.",
        "Reliability",
        DiagnosticSeverity.Warning,
        isEnabledByDefault: true);

    private static readonly DiagnosticDescriptor LeftToWait = new(
        "COORD002",
        "Do not use WaitAsync to time out an acquire call",
        "{0} keeps waiting after WaitAsync times out, so it can acquire a handle that is never disposed. "
        + "Pass the timeout or the cancellation token to {0} instead.",
        "Reliability",
        DiagnosticSeverity.Warning,
        isEnabledByDefault: true);

    private static readonly string[] Handles = ["Coordinator.Client.HoldingHandle", "Coordinator.Client.LeaseHandle", "Coordinator.Client.CoordinatorSession"];

    private static readonly ImmutableHashSet<string> Ends = ["ReleaseAsync", "DisposeAsync", "Dispose", "HandOverAsync"];

    public override ImmutableArray<DiagnosticDescriptor> SupportedDiagnostics => [Dropped, LeftToWait];

    public override void Initialize(AnalysisContext context)
    {
        context.ConfigureGeneratedCodeAnalysis(GeneratedCodeAnalysisFlags.None);
        context.EnableConcurrentExecution();
        context.RegisterCompilationStartAction(start =>
        {
            ImmutableArray<INamedTypeSymbol> handles = [.. Handles.Select(start.Compilation.GetTypeByMetadataName).OfType<INamedTypeSymbol>()];
            if (handles.Length > 0)
                start.RegisterOperationAction(operation => Analyze(operation, handles), OperationKind.Invocation);
        });
    }

    private static void Analyze(OperationAnalysisContext context, ImmutableArray<INamedTypeSymbol> handles)
    {
        IInvocationOperation acquire = (IInvocationOperation)context.Operation;
        if (!handles.Any(handle => SymbolEqualityComparer.Default.Equals(handle.ContainingAssembly, acquire.TargetMethod.ContainingAssembly))
            || acquire.TargetMethod.ReturnType is not INamedTypeSymbol { TypeArguments.Length: 1 } task
            || !IsHandle(task.TypeArguments[0], handles) || IsManuallyRenewed(acquire))
        {
            return;
        }
        IOperation value = acquire;
        bool isLeftToWait = false;
        while (NextOf(value) is { } next)
        {
            isLeftToWait |= next is IInvocationOperation { TargetMethod.Name: "WaitAsync" };
            value = next;
        }
        string method = acquire.TargetMethod.Name;
        if (isLeftToWait)
            context.ReportDiagnostic(Diagnostic.Create(LeftToWait, acquire.Syntax.GetLocation(), method));
        else if (IsDropped(value))
            context.ReportDiagnostic(Diagnostic.Create(Dropped, acquire.Syntax.GetLocation(), method));
    }

    private static bool IsHandle(ITypeSymbol type, ImmutableArray<INamedTypeSymbol> handles)
    {
        for (ITypeSymbol? one = type; one is not null; one = one.BaseType)
        {
            if (handles.Contains(one, SymbolEqualityComparer.Default))
                return true;
        }
        return false;
    }

    /// <summary>
    /// Returns whether the call acquires a lease without automatic renewal. Other processes can manage such a lease by
    /// its name and ID.
    /// </summary>
    private static bool IsManuallyRenewed(IInvocationOperation acquire) => acquire.Arguments.Any(
        argument => argument is { Parameter.Name: "renews", Value.ConstantValue: { HasValue: true, Value: false } });

    /// <summary>
    /// Returns the parent operation if the parent only passes the value through, as an await, a conversion or a
    /// blocking wait does.
    /// </summary>
    private static IOperation? NextOf(IOperation value) => value.Parent switch
    {
        IAwaitOperation or IConversionOperation or IParenthesizedOperation => value.Parent,
        IPropertyReferenceOperation { Property.Name: "Result" } => value.Parent,
        IInvocationOperation { TargetMethod.Name: "ConfigureAwait" or "GetAwaiter" or "GetResult" or "WaitAsync" } call when call.Instance == value => call,
        _ => null,
    };

    private static bool IsDropped(IOperation value) => value.Parent switch
    {
        IExpressionStatementOperation => true,
        ISimpleAssignmentOperation { Target: IDiscardOperation, Parent: IExpressionStatementOperation } => true,
        IVariableInitializerOperation { Parent: IVariableDeclaratorOperation declarator } =>
            value is not IInvocationOperation && !IsUsing(declarator) && IsOnlyRead(declarator),
        _ => false,
    };

    private static bool IsUsing(IOperation declarator)
    {
        for (IOperation? one = declarator; one is not null and not IBlockOperation; one = one.Parent)
        {
            if (one is IUsingDeclarationOperation or IUsingOperation)
                return true;
        }
        return false;
    }

    /// <summary>
    /// Returns whether the variable is only read, and is never released, returned or passed to other code.
    /// </summary>
    private static bool IsOnlyRead(IVariableDeclaratorOperation declarator)
    {
        IOperation root = declarator;
        while (root.Parent is { } parent)
            root = parent;
        return root.Descendants().OfType<ILocalReferenceOperation>()
            .Where(reference => SymbolEqualityComparer.Default.Equals(reference.Local, declarator.Symbol))
            .All(IsLook);
    }

    private static bool IsLook(ILocalReferenceOperation reference) => reference.Parent switch
    {
        IPropertyReferenceOperation => true,
        IInvocationOperation call => call.Instance == reference && !Ends.Contains(call.TargetMethod.Name),
        IConditionalAccessOperation access => !access.Descendants().OfType<IInvocationOperation>().Any(call => Ends.Contains(call.TargetMethod.Name)),
        IIsPatternOperation { Pattern: INegatedPatternOperation or IConstantPatternOperation } or IBinaryOperation => true,
        _ => false,
    };
}
