// Tests the sample application from the README. The scripts/packages script compiles and runs this test. Compilation
// fails if a package has a public Program class.
using Microsoft.AspNetCore.Mvc.Testing;

internal static class ApplicationTest
{
    private static async Task<int> Main()
    {
        await using WebApplicationFactory<Program> application = new();
        using HttpClient client = application.CreateClient();
        string response = await client.GetStringAsync("/ship/42");
        Console.WriteLine(response);
        return response.StartsWith("Order 42 is shipped, with token ", StringComparison.Ordinal) ? 0 : 1;
    }
}
