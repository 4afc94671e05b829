#!/usr/bin/env bash
# Runs make targets in turn, and ends with the result and the time of each: targets.sh TARGET...
# All of them run, so that one failure does not hide the next.
set -euo pipefail

status=0
summary=()
for target in "$@"; do
  echo "== make $target"
  began=$SECONDS
  result=passed
  if ! make --no-print-directory "$target"; then
    result=FAILED
    status=1
  fi
  summary+=("$result in $((SECONDS - began)) s: make $target")
done

printf '== %s\n' "${summary[@]}" "$SECONDS s in all"
exit "$status"
