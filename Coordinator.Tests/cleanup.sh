#!/usr/bin/env bash
# Waits until standard input closes, which happens however the test process exits. Then stops the processes that the
# test run started, releases the shared memory of its PostgreSQL servers, and deletes the run's directories.
#
#   cleanup.sh DIRECTORY...    The first directory is the TMPDIR that all processes of the run inherit.
set -u
shopt -s nullglob

clean_up() {
  local directories=("$@") file pid key location
  # A server that runs as root keeps its cluster elsewhere if the postgres user cannot enter the data directory.
  while read -r file; do
    location=$(<"$file")
    [[ $location == /var/lib/coordinator/?* ]] && directories+=("$location")
  done < <(find "$@" -name postgres.location)

  # Coordinator servers first, because they restart a PostgreSQL server that stops.
  for file in $(grep -lszF "TMPDIR=$1" /proc/[0-9]*/environ); do
    pid=${file//[^0-9]/}
    [[ $(<"/proc/$pid/comm") == postgres ]] || kill -KILL "$pid"
  done

  while read -r file; do
    pid=$(head -n 1 "$file")
    read -r key _ < <(sed -n 7p "$file")
    # A minimal Linux system has no ps, and macOS has no /proc.
    if { cat "/proc/$pid/cmdline" || ps -ww -o args= -p "$pid"; } | grep -qaF "${file%/*}"; then
      # An immediate shutdown, unlike SIGKILL, releases shared memory. A test may have paused the server.
      kill -QUIT "$pid"
      kill -CONT "$pid"
      for _ in {1..100}; do [ -e "$file" ] && sleep 0.1; done
    fi
    # The key is the inode of the data directory, so no other server can use it while the directory exists.
    [ ! -e "$file" ] || [ "$key" != "$(ls -di "${file%/*}" | awk '{ print $1 }')" ] || ipcrm -M "$key"
  done < <(find "${directories[@]}" -name postmaster.pid)

  rm -rf "${directories[@]}"
}

# Job control gives the subshell a process group of its own, so a signal to the test run's group does not reach it.
set -m
(
  trap '' HUP INT TERM
  cat
  clean_up "$@"
) <&0 >/dev/null 2>&1 &
