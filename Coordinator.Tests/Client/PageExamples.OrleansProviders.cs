using Coordinator.Client;
using Coordinator.Providers.Orleans;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.Client;

/// <summary>Examples for Orleans applications that store their data in Coordinator.</summary>
internal static partial class PageExamples
{
    internal static void OrleansProviders(WebApplicationBuilder builder)
    {
        builder.UseOrleans(silo => silo
            .UseCoordinatorClustering(options => options.Client.Endpoints.Add("http://127.0.0.1:7400"))
            .UseCoordinatorReminderService()
            .UseCoordinatorGrainDirectory());

        builder.UseOrleansClient(client => client
            .UseCoordinatorClustering(options => options.Client.Endpoints.Add("http://127.0.0.1:7400")));

        builder.UseOrleans(silo =>
        {
            silo.UseCoordinatorClustering(builder.Configuration.GetSection("Coordinator"));
            silo.AddCoordinatorGrainDirectory("archive", options => options.ServiceKey = "archive");
            silo.Services.AddKeyedSingleton("archive", new CoordinatorClient("http://127.0.0.1:7500"));
        });
    }
}
