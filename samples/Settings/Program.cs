using System.ComponentModel.DataAnnotations;
using Coordinator.Configuration;
using Microsoft.Extensions.Options;

// Change the greeting while the program is running:
//   curl -X PUT http://127.0.0.1:7400/v1/config/samples/greeter/Greeting/Text \
//     -H 'Content-Type: text/plain' -d 'Good evening'
//   curl http://127.0.0.1:5000
// To validate a change before it takes effect, see docs/guides/rollouts.md.
WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
builder.Configuration.AddCoordinator("samples/greeter/");
builder.Services.AddOptions<Greeting>().BindConfiguration("Greeting").ValidateDataAnnotations();
WebApplication app = builder.Build();
app.MapGet("/", (IOptionsMonitor<Greeting> greeting) => greeting.CurrentValue.Text);
await app.RunAsync();

internal sealed class Greeting
{
    [Required]
    public string Text { get; set; } = "Hello";
}
