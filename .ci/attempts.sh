# Runs tests for .ci/run, and repeats those for which repeat_reason gives a reason. Needs results.sh and $results.

# The seconds that all repeated availability tests of a run share. No attempt starts after they are used up.
allowance=600
# The arguments of `dotnet test` that name the tests. A shard with its own build replaces them.
tested=(Coordinator.sln)
passed=0 skipped=0 failed= reports= repeats=

# Runs tests and writes the result files to the directory $1. Failed tests are evaluated later from those files, so only
# another error fails the function. A run without progress is aborted, and its output names the tests that hang.
attempt() {
  local folder=$1
  shift
  dotnet test "${tested[@]}" --logger trx --results-directory "$folder" --blame-hang-timeout 15m --blame-hang-dump-type none "$@" </dev/null ||
    { [ -n "$(tests_that Failed "$folder"/*.trx)" ] && ! grep -qs 'run was aborted' "$folder"/*.trx; }
}

# Starts the first attempt of the tests named $1 in the background, where it gets only the processor time that nothing
# else wants. run_tests evaluates it later, or runs it on a system without Linux's idle priority.
early_name= early_pid=
start_when_idle() {
  command -v chrt >/dev/null || return 0
  rm -rf "${results:?}/$1" && mkdir -p "$results/$1" || return
  # Linux divides the processors among sessions first, and each server of a test has its own session.
  setsid chrt --idle 0 bash -c '[ ! -w /proc/self/autogroup ] || echo 19 >/proc/self/autogroup
    . .ci/results.sh; . .ci/attempts.sh; attempt "$@"' bash "$results/$1/1" "${@:2}" &>"$results/$1/output" &
  early_name=$1 early_pid=$!
  trap 'kill -- "-$early_pid"' EXIT
}

first_attempt() {
  local code
  if [ "$1" != "$early_name" ]; then
    rm -rf "${results:?}/$1"
    attempt "$results/$1/1" "${@:2}"
    return
  fi
  wait "$early_pid"
  code=$?
  trap - EXIT
  cat "$results/$1/output"
  return "$code"
}

# Sums the attribute $1 over the <Counters …/> elements of the result files in the directory $2.
count() {
  cat "$2"/*.trx 2>/dev/null | tr '\n' ' ' | grep -o '<Counters [^>]*>' |
    grep -o " $1=\"[0-9]*\"" | tr -dc '0-9\n' | awk '{ sum += $1 } END { print sum + 0 }'
}

# Prints the sorted lines of $1 that $2 lacks.
without() { comm -23 <(grep . <<<"$1" | sort -u) <(sort -u <<<"$2"); }

# Runs the tests that the remaining arguments select, under the name $1. $2 is the category whose tests are repeated:
# Processes allows two attempts, and Availability allows three within the allowance. Only one can follow a timeout.
run_tests() {
  local name=$1 category=$2 folder=$results/$1 attempts=2 number=1 code=0 pending final= failures test executed startedAt
  local reason ran
  local -A reasons=() timed_out=()
  shift 2
  [ "$category" != Availability ] || attempts=3
  first_attempt "$name" "$@" || code=1
  executed=$(count executed "$folder/1")
  # Besides failing, an executed test can end in an error or a timeout, or be aborted.
  ((executed > 0 && executed == $(count passed "$folder/1") + $(count failed "$folder/1"))) || code=1

  while true; do
    failures=$(tests_that Failed "$folder/$number"/*.trx)
    pending=
    while read -r test; do
      reports+="Attempt $number failed in $name: $test"$'\n'"$(failure_of "$test" "$folder/$number"/*.trx)"$'\n'
      ((number < attempts)) && [[ $category != Availability || $allowance -gt 0 ]] || continue
      reason=$(repeat_reason "$test" "$folder/$number"/*.trx)
      case $reason in
        stall:*) ;;
        timeout:*) [ -z "${timed_out[$test]:-}" ] || continue; timed_out[$test]=yes ;;
        *) continue ;;
      esac
      reasons[$test]=$reason pending+=${pending:+$'\n'}$test
    done < <(grep . <<<"$failures")
    final+=$'\n'$(without "$failures" "$pending")
    [ -n "$pending" ] || break

    number=$((number + 1)) startedAt=$SECONDS
    attempt "$folder/$number" --no-build --filter "($(filter_of <<<"$pending"))&Category=$category" -- xUnit.MaxParallelThreads=1 || code=1
    [ "$category" != Availability ] || allowance=$((allowance - SECONDS + startedAt))
    # A test outside the category did not run again.
    ran=$(tests_that '\(Passed\|Failed\)' "$folder/$number"/*.trx)
    final+=$'\n'$(without "$pending" "$ran")
    while read -r test; do
      ! grep -qxF -- "$test" <<<"$ran" || repeats+="  $name, attempt $number: ${test//&quot;/\"} (${reasons[$test]})"$'\n'
    done <<<"$pending"
  done

  final=$(without "$final" "")
  passed=$((passed + executed - $(grep -c . <<<"$final")))
  skipped=$((skipped + $(count total "$folder/1") - executed))
  [ -z "$final" ] || { failed+=$final$'\n'; code=1; }
  return "$code"
}
