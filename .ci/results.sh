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

# Prints the error output of a failed test.
failure_of() {
  local test=$1
  shift
  test="testName=\"$test\"" awk '
    /<UnitTestResult / { is_it = index($0, ENVIRON["test"]) && /outcome="Failed"/ }
    is_it && /<ErrorInfo>/ { prints = 1 }
    prints
    prints && /<\/ErrorInfo>/ { exit }' "$@" |
    sed 's/<[^>]*>//g; s/&#x[DA];//g; s/&lt;/</g; s/&gt;/>/g; s/&quot;/"/g; s/&amp;/\&/g; /^ *$/d; s/^/    /'
}

# Prints the failed tests from standard input that a slow machine can explain: a wait timed out, or a request or a
# server failed with an exception. Any other failure can be a safety violation. That includes every failed assertion,
# the exceptions that missing data causes in a test, and a crashed process.
retryable() {
  local test failure violation='Safety violation:|Assert\.[A-Za-z]+\(\) Failure|Xunit\.Sdk\.(True|False)Exception'
  violation+='|(NullReference|ArgumentNull|KeyNotFound|OutOfRange)Exception : '
  violation+='|Exception : (Sequence contains|Nullable object)|Unhandled exception\.'
  while read -r test; do
    failure=$(failure_of "$test" "$@")
    if [[ $failure =~ 'Exception : '|'Timed out waiting' && ! $failure =~ $violation ]]; then
      printf '%s\n' "$test"
    fi
  done
}

# Prints the failed tests from standard input and the command that reruns them.
name_failed() {
  local tests
  tests=$(cat)
  printf 'Failed:\n%s\n' "$(sed 's/^/  /; s/&quot;/"/g' <<<"$tests")"
  printf 'To rerun them: dotnet test Coordinator.sln --filter "%s"\n' "$(filter_of <<<"$tests")"
}
