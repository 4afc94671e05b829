#!/usr/bin/env bash
# Runs go build and reports its progress, because on a new machine go build compiles for minutes
# without any output. On a terminal the script updates one line. Elsewhere it prints a line every 15
# seconds. Arguments are passed to go build.
set -euo pipefail

terminal=''
[ -t 2 ] && terminal=1
interval=$([ -n "$terminal" ] && echo 1 || echo 15)
counted=$(mktemp)
compiled=0 total='' doing='looking for packages to compile' line='' status='' told=0

# The packages that are missing from the build cache are counted while the first ones compile.
go list -deps -f '{{if .Stale}}stale{{end}}' ./cmd/... >"$counted" 2>/dev/null &
counter=$!
exec 3< <(set +e; go build -v "$@" 2>&1; echo "exit status: $?")
trap 'kill "$counter" 2>/dev/null || true; rm -f "$counted"' EXIT

clear_line() { [ -z "$terminal" ] || printf '\r\033[K' >&2; }

progress() {
  told=$SECONDS
  if [ -z "$total" ] && ! kill -0 "$counter" 2>/dev/null; then
    total=$((compiled + $(grep -c stale "$counted" || true)))
  fi
  local text=$doing
  [ "$compiled" = 0 ] || text="$compiled${total:+ of $((total > compiled ? total : compiled))} packages compiled in ${SECONDS} s, now $doing"
  if [ -n "$terminal" ]; then printf '\r\033[K%s' "${text:0:78}" >&2; else echo "$text" >&2; fi
}

[ -z "$terminal" ] || progress
while [ -z "$status" ]; do
  if IFS= read -r -t 1 part <&3; then
    line+=$part
    case $line in
    'exit status: '*) status=${line#exit status: } ;;
    'go: downloading '*) doing=${line#go: } ;;
    *[!A-Za-z0-9._~/+-]*) clear_line; echo "$line" >&2 ;; # an error
    */cmd/*) compiled=$((compiled + 1)) doing="linking ${line##*/}" ;;
    ?*) compiled=$((compiled + 1)) doing=$line ;;
    esac
    line=''
  else
    line+=${part:-}
  fi
  [ $((SECONDS - told)) -lt "$interval" ] || progress
done
clear_line
[ "$status" != 0 ] || [ "$compiled" = 0 ] || echo "packages compiled: $compiled, in ${SECONDS} s" >&2
exit "$status"
