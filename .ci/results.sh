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

# Prints the failed tests from standard input, except those whose error reports a safety violation.
without_safety_violations() {
  local test
  while read -r test; do
    [[ $(failure_of "$test" "$@") == *"Safety violation:"* ]] || printf '%s\n' "$test"
  done
}

# Prints the failed tests from standard input and the command that reruns them.
name_failed() {
  local tests
  tests=$(cat)
  printf 'Failed:\n%s\n' "$(sed 's/^/  /; s/&quot;/"/g' <<<"$tests")"
  printf 'To rerun them: dotnet test Coordinator.sln --filter "%s"\n' "$(filter_of <<<"$tests")"
}
