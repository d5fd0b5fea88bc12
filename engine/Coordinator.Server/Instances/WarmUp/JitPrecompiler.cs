using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;

namespace Coordinator.Server.Instances.WarmUp;

/// <summary>Compiles a method and the methods that it calls, without running any of them.</summary>
/// <remarks>
/// Most of the compilation time of asynchronous code goes into the framework's generic methods that are instantiated
/// over its state machines. Reflection does not list such instantiations, so this class reads the calls from the IL.
/// It does not follow virtual calls to their overrides. It avoids allocations, because an idle instance collects
/// garbage rarely and keeps that memory.
/// </remarks>
/// <param name="isFollowed">Returns whether calls to a type are followed.</param>
/// <param name="canContinue">Called before each method, and returns false to compile no further method.</param>
internal sealed class JitPrecompiler(Func<Type, bool> isFollowed, Func<bool> canContinue)
{
    private const BindingFlags Declared =
        BindingFlags.DeclaredOnly | BindingFlags.Instance | BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic;

    private static readonly Dictionary<short, OperandType> Operands = typeof(OpCodes).GetFields()
        .Select(field => (OpCode)field.GetValue(null)!).ToDictionary(code => code.Value, code => code.OperandType);

    private readonly HashSet<MethodBase> _found = [];
    private readonly HashSet<(Module, int Token)> _resolved = [];
    private readonly Queue<MethodBase> _pending = [];

    /// <summary>The methods that have been reached so far.</summary>
    public IReadOnlySet<MethodBase> Found => _found;

    /// <summary>Compiles the type's methods with this name, and the methods that they reach.</summary>
    public void Compile(Type type, string name)
    {
        AddAll(type.GetMember(name, Declared));
        while (canContinue() && _pending.TryDequeue(out MethodBase? method))
            Compile(method);
    }

    private void AddAll(MemberInfo[] methods)
    {
        foreach (MethodBase method in methods.Cast<MethodBase>())
            Add(method);
    }

    private void Add(MethodBase method)
    {
        if (!method.ContainsGenericParameters && _found.Add(method))
            _pending.Enqueue(method);
    }

    private void Compile(MethodBase method)
    {
        if (method.GetMethodBody()?.GetILAsByteArray() is not { } il)
            return;
        Type[] ofType = method.DeclaringType!.GenericTypeArguments, ofMethod = ArgumentsOf(method);
        Type[] arguments = [.. ofType, .. ofMethod];
        RuntimeHelpers.PrepareMethod(method.MethodHandle, Array.ConvertAll(arguments, argument => argument.TypeHandle));
        if (method.GetCustomAttribute<StateMachineAttribute>()?.StateMachineType is { } machine)
            Add((machine.IsGenericTypeDefinition ? machine.MakeGenericType(arguments) : machine).GetMethod("MoveNext", Declared)!);
        // The runtime calls the box that holds a suspended state machine through interfaces and delegates.
        if (method.IsConstructor && method.DeclaringType.Name.StartsWith("AsyncStateMachineBox", StringComparison.Ordinal))
            AddAll([.. method.DeclaringType.GetMember("MoveNext", Declared), .. method.DeclaringType.GetConstructors(Declared)]);
        foreach (int token in FindCalls(il))
        {
            // In a method without type arguments, a token refers to the same method throughout its module.
            if (arguments.Length == 0 && !_resolved.Add((method.Module, token)))
                continue;
            MethodBase called = method.Module.ResolveMethod(token, ofType.Length == 0 ? null : ofType, ofMethod.Length == 0 ? null : ofMethod)!;
            if (!_found.Contains(called) && IsFollowed(called))
                Add(called);
        }
    }

    private static Type[] ArgumentsOf(MethodBase method) => method.IsGenericMethod ? method.GetGenericArguments() : [];

    private static bool HasStateMachine(Type[] arguments) => Array.Exists(arguments, argument => argument.IsAssignableTo(typeof(IAsyncStateMachine)));

    /// <summary>The runtime has variants of each state machine's box that run only in a debugger or profiler.</summary>
    private static bool ServesDiagnosticTool(string name) => name.Contains("Debug", StringComparison.Ordinal)
        || name.Contains("Profiler", StringComparison.Ordinal) || name.StartsWith("Instrumented", StringComparison.Ordinal);

    private bool IsFollowed(MethodBase method)
    {
        if (method.DeclaringType is not { } type)
            return false;
        if (ServesDiagnosticTool(type.Name) || ServesDiagnosticTool(method.Name))
            return false;
        if (isFollowed(type))
            return true;

        return HasStateMachine(type.GenericTypeArguments) || HasStateMachine(ArgumentsOf(method));
    }

    /// <summary>Returns the metadata tokens of the methods that the IL calls or creates delegates for.</summary>
    private static IEnumerable<int> FindCalls(byte[] il)
    {
        for (int at = 0; at < il.Length;)
        {
            OperandType operand = Operands[il[at++] is var first && first == OpCodes.Prefix1.Value ? (short)(first << 8 | il[at++]) : first];
            if (operand == OperandType.InlineMethod)
                yield return BitConverter.ToInt32(il, at);
            at += operand switch
            {
                OperandType.InlineNone => 0,
                OperandType.ShortInlineBrTarget or OperandType.ShortInlineI or OperandType.ShortInlineVar => 1,
                OperandType.InlineVar => 2,
                OperandType.InlineI8 or OperandType.InlineR => 8,
                OperandType.InlineSwitch => 4 + (4 * BitConverter.ToInt32(il, at)),
                _ => 4,
            };
        }
    }
}
