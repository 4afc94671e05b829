#!/usr/bin/env bash
# Runs a test command, and says at intervals what it is doing: progress.sh SECONDS COMMAND [ARGUMENT...]
# go test reports a package only when that and all before it have ended, which can take many minutes.
set -u
interval=${1:?give the seconds between two reports}
shift

# list_work PID prints a line for each compiler, linker and test binary below a process.
list_work() {
  local child program
  grep -ls "^PPid:[[:space:]]*$1\$" /proc/[0-9]*/status | cut -d / -f 3 | while read -r child; do
    program=$(readlink "/proc/$child/exe")
    case $program in
    */compile) echo compiling ;;
    */link) echo linking ;;
    # A test may change its folder, so this takes the one in which it was started.
    *.test) grep -sz '^PWD=' "/proc/$child/environ" | tr '\0' '\n' | sed "s|^PWD=$PWD/|testing |" ;;
    */go) list_work "$child" ;;
    esac
  done
}

report_until_exit() {
  local due=$interval work
  # kill -0 would also find a process that has ended, while its parent waits for the end of this output.
  while sleep 1 && [ -e "/proc/$$/exe" ]; do
    [ "$SECONDS" -ge "$due" ] || continue
    due=$((SECONDS + interval))
    work=$(list_work $$ | sort -u | paste -sd , - | sed 's/,/, /g')
    echo "after $SECONDS s: ${work:-still running}"
  done
}

echo "compiling and running tests, with a report every $interval s" >&2
report_until_exit >&2 &
# The command takes over this process, so signals reach it, and its status is the script's.
exec "$@"
