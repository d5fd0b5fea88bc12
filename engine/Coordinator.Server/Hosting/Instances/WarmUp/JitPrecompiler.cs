using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;

namespace Coordinator.Server.Instances.WarmUp;

/// <summary>Compiles a method and the methods that it calls, without running any of them.</summary>
/// <remarks>
/// Most of the compilation time of asynchronous code goes into the framework's generic methods that are instantiated
/// over its state machines. Reflection does not list such instantiations, so this class reads the calls from the IL.
/// It does not follow virtual calls to their overrides.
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
    private readonly Queue<MethodBase> _pending = [];

    /// <summary>The methods that have been reached so far.</summary>
    public IReadOnlySet<MethodBase> Found => _found;

    /// <summary>Compiles the type's methods with this name, and the methods that they reach.</summary>
    public void Compile(Type type, string name)
    {
        Add(type.GetMember(name, Declared).Cast<MethodBase>());
        while (canContinue() && _pending.TryDequeue(out MethodBase? method))
            Compile(method);
    }

    private void Add(params IEnumerable<MethodBase> methods)
    {
        foreach (MethodBase method in methods.Where(method => !method.ContainsGenericParameters && _found.Add(method)))
            _pending.Enqueue(method);
    }

    private void Compile(MethodBase method)
    {
        if (method.GetMethodBody()?.GetILAsByteArray() is not { } il)
            return;
        Type[] ofType = method.DeclaringType!.GenericTypeArguments, ofMethod = ArgumentsOf(method);
        RuntimeHelpers.PrepareMethod(method.MethodHandle, [.. ofType.Concat(ofMethod).Select(argument => argument.TypeHandle)]);
        if (method.GetCustomAttribute<StateMachineAttribute>()?.StateMachineType is { } machine)
            Add((machine.IsGenericTypeDefinition ? machine.MakeGenericType([.. ofType, .. ofMethod]) : machine).GetMethod("MoveNext", Declared)!);
        // The runtime calls the box that holds a suspended state machine through interfaces and delegates.
        if (method.IsConstructor && method.DeclaringType.Name.StartsWith("AsyncStateMachineBox", StringComparison.Ordinal))
            Add([.. method.DeclaringType.GetMember("MoveNext", Declared).Cast<MethodBase>(), .. method.DeclaringType.GetConstructors(Declared)]);
        Add(FindCalls(il).Select(token => method.Module.ResolveMethod(token, ofType, ofMethod)!).Where(IsFollowed));
    }

    private static Type[] ArgumentsOf(MethodBase method) => method.IsGenericMethod ? method.GetGenericArguments() : [];

    private bool IsFollowed(MethodBase method) => method.DeclaringType is { } type && (isFollowed(type)
        || (!type.Name.StartsWith("Debug", StringComparison.Ordinal)
            && type.GenericTypeArguments.Concat(ArgumentsOf(method)).Any(typeof(IAsyncStateMachine).IsAssignableFrom)));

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
