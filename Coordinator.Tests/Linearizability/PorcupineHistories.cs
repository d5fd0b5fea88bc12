using System.Globalization;
using System.Text.RegularExpressions;
using Coordinator.Simulation.Linearizability;
using KeyValueEvent = Coordinator.Simulation.Linearizability.HistoryEvent<
    Coordinator.Simulation.Linearizability.KeyValueOperationInput, Coordinator.Simulation.Linearizability.KeyValueOperationOutput>;
using RegisterEvent = Coordinator.Simulation.Linearizability.HistoryEvent<
    Coordinator.Simulation.Linearizability.RegisterOperationInput, Coordinator.Simulation.Linearizability.RegisterOperationOutput>;

namespace Coordinator.Tests.Linearizability;

/// <summary>
/// Reads the published histories of the Porcupine checker. An unrecognized line is an error, so that no operation is
/// dropped. Each client process in a history runs one operation at a time. After an operation with an unknown outcome,
/// the same process number denotes a new process.
/// </summary>
internal static partial class PorcupineHistories
{
    /// <summary>
    /// Reads lines of the form "INFO jepsen.util - process, type, operation, value". The type <c>:fail</c> means that
    /// the operation had no effect or, for a compare-and-set, that it found a different value. The type <c>:info</c>
    /// means a timeout with an unknown outcome.
    /// </summary>
    public static List<RegisterEvent> ReadEtcd(string path)
    {
        List<RegisterEvent> history = [];
        Dictionary<int, int> running = [];
        foreach (string line in File.ReadLines(path))
        {
            Match match = EtcdLine().Match(line);
            if (!match.Success)
                throw new FormatException($"{path}: {line}");
            int process = Number(match.Groups["process"].Value);
            (string type, string f, string value) =
                (match.Groups["type"].Value, match.Groups["f"].Value, match.Groups["value"].Value);
            int at = history.Count;
            if (type == "invoke")
            {
                running.Add(process, at);
                history.Add(new RegisterEvent.Invoked(at, at, process, EtcdInput(f, value)));
                continue;
            }
            running.Remove(process, out int operation);
            history.Add((type, f, value) switch
            {
                ("info", _, ":timed-out") => new RegisterEvent.GaveUp(operation, at),
                ("fail", "read", ":timed-out") => new RegisterEvent.HadNoEffect(operation, at),
                ("ok", "read", _) => new RegisterEvent.Returned(operation, at, new RegisterOperationOutput.Value(
                    value == "nil" ? null : Number(value))),
                ("ok", "write", _) => new RegisterEvent.Returned(operation, at, new RegisterOperationOutput.Written()),
                ("ok" or "fail", "cas", not ":timed-out") =>
                    new RegisterEvent.Returned(operation, at, new RegisterOperationOutput.Compared(type == "ok")),
                _ => throw new FormatException($"{path}: {line}"),
            });
        }
        return history;
    }

    /// <summary>Reads lines of the form <c>{:process 0, :type :invoke, :f :append, :key "0", :value "x"}</c>.</summary>
    public static List<KeyValueEvent> ReadKeyValue(string path)
    {
        List<KeyValueEvent> history = [];
        Dictionary<int, int> running = [];
        foreach (string line in File.ReadLines(path))
        {
            Match match = KeyValueLine().Match(line);
            if (!match.Success)
                throw new FormatException($"{path}: {line}");
            int process = Number(match.Groups["process"].Value);
            (string f, string key, string value) =
                (match.Groups["f"].Value, match.Groups["key"].Value, match.Groups["value"].Value);
            int at = history.Count;
            if (match.Groups["type"].Value == "invoke")
            {
                running.Add(process, at);
                history.Add(new KeyValueEvent.Invoked(at, at, process, f switch
                {
                    "get" => new KeyValueOperationInput.Get(key),
                    "put" => new KeyValueOperationInput.Put(key, value),
                    _ => new KeyValueOperationInput.Append(key, value),
                }));
                continue;
            }
            running.Remove(process, out int operation);
            history.Add(new KeyValueEvent.Returned(operation, at,
                f == "get" ? new KeyValueOperationOutput.Value(value) : new KeyValueOperationOutput.Done()));
        }
        return history;
    }

    private static RegisterOperationInput EtcdInput(string f, string value)
    {
        if (f != "cas")
            return f == "read" ? new RegisterOperationInput.Read() : new RegisterOperationInput.Write(Number(value));
        string[] pair = value.Trim('[', ']').Split(' ');
        return new RegisterOperationInput.CompareAndSet(Number(pair[0]), Number(pair[1]));
    }

    private static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);

    [GeneratedRegex(@"^INFO\s+jepsen\.util - (?<process>\d+)\s+:(?<type>invoke|ok|fail|info)\s+" +
        @":(?<f>read|write|cas)\s+(?<value>nil|\d+|\[\d+ \d+\]|:timed-out)$")]
    private static partial Regex EtcdLine();

    [GeneratedRegex(@"^\{:process (?<process>\d+), :type :(?<type>invoke|ok), :f :(?<f>get|put|append), " +
        @":key ""(?<key>[^""]*)"", :value (nil|""(?<value>[^""]*)"")\}$")]
    private static partial Regex KeyValueLine();
}
