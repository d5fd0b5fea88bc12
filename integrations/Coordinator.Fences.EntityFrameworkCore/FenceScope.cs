using System.Runtime.CompilerServices;
using Coordinator.Client;
using Microsoft.EntityFrameworkCore;

namespace Coordinator.Fences.EntityFrameworkCore;

/// <summary>
/// Represents a scope in which <c>SaveChanges</c>, <c>ExecuteUpdate</c>, <c>ExecuteDelete</c> and raw SQL writes
/// succeed only while a lock is held. The scope covers either a region of code or one context.
/// </summary>
/// <remarks>
/// Scopes can be nested. Work that starts inside a scope is still checked after the scope ends. That work therefore
/// cannot write after the lock has been released.
/// </remarks>
public sealed class FenceScope : IDisposable
{
    private static readonly AsyncLocal<FenceScope[]?> Entered = new();
    private static readonly ConditionalWeakTable<DbContext, FenceScope[]> OfContexts = [];
    private readonly HoldingHandle _handle;
    private readonly DbContext? _context;
    private readonly Type _of = typeof(DbContext);

    // Identifies one use of the context, because a pool reuses context instances.
    private readonly DbContextId _use;

    internal FenceScope(HoldingHandle handle)
    {
        UnfencedWriteGuard.EnsureActive();
        _handle = handle;
        Entered.Value = [.. Entered.Value ?? [], this];
    }

    /// <summary>Creates a scope that applies only to contexts of <paramref name="contextType"/>.</summary>
    internal FenceScope(HoldingHandle handle, Type contextType)
        : this(handle) => _of = contextType;

    /// <summary>
    /// Creates a scope that applies to everything that <paramref name="context"/> writes, regardless of the calling
    /// code.
    /// </summary>
    internal FenceScope(HoldingHandle handle, DbContext context)
    {
        _handle = handle;
        _context = context;
        _use = context.ContextId;
        OfContexts.AddOrUpdate(context, [.. Of(context), this]);
    }

    /// <summary>
    /// Returns the handles of the ambient scopes, outermost first, followed by those of the context's own scopes.
    /// </summary>
    internal static HoldingHandle[] HandlesFor(DbContext context) =>
        [.. AmbientFor(context).Concat(Of(context)).Select(scope => scope._handle)];

    /// <summary>Returns the handle of the innermost ambient scope that covers the context, if any.</summary>
    internal static HoldingHandle? FindInnermostHandle(DbContext context) => AmbientFor(context).LastOrDefault()?._handle;

    /// <summary>Ends the scope. The lock is not released.</summary>
    public void Dispose()
    {
        if (_context is null)
            Entered.Value = [.. (Entered.Value ?? []).Where(scope => scope != this)];
        else
            OfContexts.AddOrUpdate(_context, [.. Of(_context).Where(scope => scope != this)]);
    }

    private static IEnumerable<FenceScope> AmbientFor(DbContext context) => Entered.Value?.Where(scope => scope._of.IsInstanceOfType(context)) ?? [];

    private static IEnumerable<FenceScope> Of(DbContext context) => OfContexts.TryGetValue(context, out FenceScope[]? scopes)
        ? scopes.Where(scope => scope._use == context.ContextId)
        : [];
}
