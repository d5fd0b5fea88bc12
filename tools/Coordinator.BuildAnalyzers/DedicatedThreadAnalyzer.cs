using System.Collections.Immutable;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace Coordinator.BuildAnalyzers;

/// <summary>Keeps the types that run on dedicated threads independent of the thread pool.</summary>
/// <remarks>A list of banned APIs cannot do this, because it applies to a whole project and to any argument.</remarks>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
public sealed class DedicatedThreadAnalyzer : DiagnosticAnalyzer
{
    private const string Combinators = "SingleThreadTaskCombinators";
    private const string Timers = "SingleThreadTimeProvider";

    private static readonly DiagnosticDescriptor NeedsThreadPool = new(
        "COORD101", "Code on a dedicated thread depends on the thread pool", "This call depends on the thread pool. Use {0}.",
        "Reliability", DiagnosticSeverity.Warning, isEnabledByDefault: true);

    private static readonly DiagnosticDescriptor NotMarked = new(
        "COORD102", "Code on a dedicated thread is not checked", "This type uses {0}. Mark it with [RunsOnDedicatedThreads].",
        "Reliability", DiagnosticSeverity.Warning, isEnabledByDefault: true);

    public override ImmutableArray<DiagnosticDescriptor> SupportedDiagnostics => [NeedsThreadPool, NotMarked];

    public override void Initialize(AnalysisContext context)
    {
        context.EnableConcurrentExecution();
        context.ConfigureGeneratedCodeAnalysis(GeneratedCodeAnalysisFlags.None);
        context.RegisterOperationAction(Check, OperationKind.Invocation, OperationKind.ObjectCreation, OperationKind.FieldReference);
    }

    private static void Check(OperationAnalysisContext context)
    {
        INamedTypeSymbol? caller = context.ContainingSymbol.ContainingType;
        if (IsRuntime(caller) || MemberOf(context.Operation) is not { } member)
            return;
        if (!IsMarked(caller))
        {
            if (IsRuntime(member.ContainingType))
                context.ReportDiagnostic(Diagnostic.Create(NotMarked, context.Operation.Syntax.GetLocation(), member.ContainingType.Name));
        }
        else if (FindReplacement(context.Operation, member) is { } replacement)
        {
            context.ReportDiagnostic(Diagnostic.Create(NeedsThreadPool, context.Operation.Syntax.GetLocation(), replacement));
        }
    }

    private static string? FindReplacement(IOperation call, ISymbol member) => (member.ContainingType?.Name, member.Name) switch
    {
        ("Task", "Run") => $"{Combinators}.Run",
        ("Task", "WhenAny" or "WhenAll") when !CompletesInContext(call) => $"{Combinators}.{member.Name}",
        ("Task", "WaitAsync") when !CompletesInContext(((IInvocationOperation)call).Instance!) => "InCallerContext() on the task first",
        ("Task" or "ValueTask", "ConfigureAwait") => "a plain await, or WhenEnded()",
        ("CancellationTokenSource", "CancelAsync") => "CancelInCallerContextAsync()",
        ("Task", "Delay") when StartsPoolTimer(call) => $"{Combinators}.Delay",
        ("Task", "WaitAsync") or ("CancellationTokenSource" or "PeriodicTimer" or "Timer", ".ctor") when StartsPoolTimer(call) => $"{Timers}.For(time)",
        ("TimeProvider", "CreateTimer") when !IsDedicatedClock(((IInvocationOperation)call).Instance!) => $"{Timers}.For(time)",
        _ => null,
    };

    private static bool CompletesInContext(IOperation task) => MemberOf(task) switch
    {
        { ContainingType.Name: "Task", Name: "WhenAny" or "WhenAll" } => ArgumentsOf(task).All(CompletesInContext),
        { } member => Has(member, "CompletesInCallerContextAttribute"),
        null => false,
    };

    private static bool StartsPoolTimer(IOperation call) => !ArgumentsOf(call).Any(IsDedicatedClock)
        && (MemberOf(call)!.ContainingType.Name == "Timer"
            || ArgumentsOf(call).Any(value => value.Type?.Name is "TimeSpan" or "Int32" && MemberOf(value)?.ContainingType.Name != "Timeout"));

    private static bool IsDedicatedClock(IOperation value) => MemberOf(value)?.ContainingType.Name is Timers or "DedicatedThreadTimeProvider";

    private static IEnumerable<IOperation> ArgumentsOf(IOperation call) => call is IConversionOperation conversion
        ? ArgumentsOf(conversion.Operand)
        : call.ChildOperations.OfType<IArgumentOperation>().Select(argument => argument.Value);

    private static ISymbol? MemberOf(IOperation operation) => operation switch
    {
        IConversionOperation conversion => MemberOf(conversion.Operand),
        IInvocationOperation invocation => invocation.TargetMethod,
        IObjectCreationOperation creation => creation.Constructor,
        IMemberReferenceOperation reference => reference.Member,
        _ => null,
    };

    private static bool IsRuntime(INamedTypeSymbol? type) => type?.Name is Combinators or Timers or "SingleThreadContext";

    private static bool IsMarked(INamedTypeSymbol? type) => type is not null && (Has(type, "RunsOnDedicatedThreadsAttribute") || IsMarked(type.ContainingType));

    private static bool Has(ISymbol symbol, string attribute) => symbol.GetAttributes().Any(applied => applied.AttributeClass?.Name == attribute);
}
