using System.Runtime.CompilerServices;
using Coordinator.Silo.Http;
using Coordinator.Silo.Links;
using Coordinator.Silo.Orleans;
using Coordinator.Silo.Wire;

// These types moved to Coordinator.Server. Programs compiled against an earlier release look for them here.
[assembly: TypeForwardedTo(typeof(CoordinatorHttp))]
[assembly: TypeForwardedTo(typeof(CoordinatorSiloBuilderExtensions))]
[assembly: TypeForwardedTo(typeof(CoordinatorWire))]
[assembly: TypeForwardedTo(typeof(ForwardedCall))]
[assembly: TypeForwardedTo(typeof(HttpInterfaceOptions))]
[assembly: TypeForwardedTo(typeof(JwtOptions))]
[assembly: TypeForwardedTo(typeof(LinkHandlers))]
[assembly: TypeForwardedTo(typeof(Coordinator.Silo.Links.LinkOptions))]
[assembly: TypeForwardedTo(typeof(LinkPeer))]
[assembly: TypeForwardedTo(typeof(LinkStatus))]
