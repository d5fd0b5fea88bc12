using Microsoft.Extensions.Configuration;

namespace Coordinator.Client.Settings;

/// <summary>A configuration provider whose values are stored in the cluster, and not deployed with the code.</summary>
internal interface IStoredSettingsProvider : IConfigurationProvider;
