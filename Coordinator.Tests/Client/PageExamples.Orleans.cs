using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Silo.Http;
using Coordinator.Silo.Wire;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;

namespace Coordinator.Tests.Client;

/// <summary>Examples for Orleans applications that host Coordinator peers and also serve Coordinator clients.</summary>
internal static partial class PageExamples
{
    internal static void ServedByAnApplication(WebApplicationBuilder builder)
    {
        builder.Services.Configure<HttpInterfaceOptions>(options =>
        {
            options.RequireAuthentication = true;
            options.AllowedHosts = ["shop.example"];
            options.OperatorToken = builder.Configuration["Coordinator:OperatorToken"]; // Grants all permissions.
        });
        WebApplication app = builder.Build();
        app.Map("/coordinator", below =>
        {
            var groups = below.ApplicationServices.GetRequiredService<IReadOnlyList<GroupGateway>>();
            below.UseCoordinatorGuards();
            below.UseCoordinatorAuthentication(groups);
            below.MapCoordinatorWire(groups, new Welcome());
            below.MapCoordinatorHttp(groups);
        });
    }
}
