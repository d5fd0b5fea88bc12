# Functions that read test result files (.trx) for .ci/run and ./verify. Tests are listed one per line, with the names
# from the result file. Each case of a theory counts as one test.

# Prints the tests with the given outcome: Passed, Failed or NotExecuted.
tests_that() {
  local outcome=$1
  shift
  grep -hos "<UnitTestResult [^>]*outcome=\"$outcome\"" "$@" | sed 's/.* testName="\([^"]*\)".*/\1/' | sort -u
}

# Prints a filter that selects the tests on standard input. The filter selects all cases of a theory.
filter_of() {
  sed 's/(.*//; s/^/FullyQualifiedName=/' | sort -u | paste -sd '|'
}

# Prints one element of the result of a failed test as text: Message, StackTrace or StdOut.
part_of() {
  local element=$1 test=$2
  shift 2
  test="testName=\"$test\"" awk -v element="$element" '
    /<UnitTestResult / { is_it = index($0, ENVIRON["test"]) && /outcome="Failed"/ }
    is_it && sub(".*<" element ">", "") { prints = 1 }
    prints && sub("</" element ">.*", "") { print; exit }
    prints
    is_it && /<\/UnitTestResult>/ { exit }' "$@" |
    sed 's/&#x[DA];//g; s/&lt;/</g; s/&gt;/>/g; s/&quot;/"/g; s/&amp;/\&/g; /^ *$/d'
}

# Prints the error output of a failed test.
failure_of() { { part_of Message "$@" && part_of StackTrace "$@"; } | sed 's/^/    /'; }

# Prints why a failed test may be repeated, as "timeout: MESSAGE" or "stall: MESSAGE". Prints nothing if the failure is
# final, which is the case for everything that these functions do not list.
repeat_reason() {
  local message stack
  message=$(part_of Message "$@") stack=$(part_of StackTrace "$@")
  ! shows_defect "$message"$'\n'"$(part_of StdOut "$@")" || return 0
  classify_exceptions "$stack" <<<"$message"
}

# Succeeds if a message or log names damage, a crash, or an exception that an injected outage does not explain.
shows_defect() {
  local damage='Safety violation|Unhandled exception|invariant was violated|is Quarantined|"quarantined"|is corrupt|checksum mismatch'
  local waits='Aggregate|MachineStall|Timeout|CoordinatorTimeout|LockNotAcquired|TaskCanceled|OperationCanceled'
  local network='IO|Socket|EndOfStream|HttpRequest|HttpIO|WebSocket|Connection(Aborted|Failed|Reset)'
  local services='Npgsql|Postgres|DatabaseRefused|SiloUnavailable|OrleansMessageRejection' unexpected
  ! grep -qE "$damage" <<<"$1" || return 0
  unexpected=$(grep -vE '^ *at ' <<<"$1" | grep -owE '[A-Z][A-Za-z]*Exception' | grep -vxE "($waits|$network|$services)Exception")
  [ -n "$unexpected" ]
}

# Prints the reason for the xUnit message on standard input, if all of its exceptions are timeouts or stalls. $1 is the
# stack trace. The message has "TYPE : TEXT" for each exception, with four dashes for each level of nesting. A failed
# assertion has no type.
classify_exceptions() {
  # A cancellation is a timeout if the test's own token ended a wait. In the product, a lost lock can cause it too.
  local in_product
  in_product=$(grep -E '^ *at Coordinator\.' <<<"$1" | grep -cvE '^ *at Coordinator\.Tests\.')
  awk -v in_product="$in_product" '
    NR > 1 && !/^(----)+ / { next }
    { depth = 0; if (match($0, /^(----)+ /)) { depth = RLENGTH; $0 = substr($0, RLENGTH + 1) } }
    # The cause of a timeout is often the canceled I/O.
    timeout_depth != "" && depth > timeout_depth && /^[A-Za-z.]*\.(IO|Socket|TaskCanceled|OperationCanceled)Exception : / { next }
    { timeout_depth = "" }
    /^System\.AggregateException : / { next }
    /^Coordinator\.Tests\.MachineStallException : / { sub(/^[^ ]* : /, ""); stall = $0; next }
    /^(System\.Timeout|Coordinator\.Client\.(CoordinatorTimeout|LockNotAcquired))Exception : / || /^Timed out waiting for this condition: / ||
      (/^System\.[A-Za-z.]*CanceledException : / && in_product == 0) {
      timeout_depth = depth
      if (timeout == "") timeout = $0
      next
    }
    { is_final = 1 }
    END {
      if (is_final) exit
      if (timeout != "") print "timeout: " substr(timeout, 1, 200)
      else if (stall != "") print "stall: " substr(stall, 1, 200)
    }'
}

# Prints the failed tests from standard input and the command that reruns them.
name_failed() {
  local tests
  tests=$(cat)
  printf 'Failed:\n%s\n' "$(sed 's/^/  /; s/&quot;/"/g' <<<"$tests")"
  printf 'To rerun them: dotnet test Coordinator.sln --filter "%s"\n' "$(filter_of <<<"$tests")"
}
