using System.Runtime.CompilerServices;
using Coordinator.InApplication;

// These types moved to Coordinator.Server. Programs compiled against an earlier release look for them here.
[assembly: TypeForwardedTo(typeof(InstanceConnections))]
[assembly: TypeForwardedTo(typeof(InstanceOptions))]
