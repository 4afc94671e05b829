#!/usr/bin/env bash
# Prints the packages of one run of `make e2e`: packages.sh race|plain [LEFT-OUT...]
#
#   race   those whose code or tests start a goroutine; with FULL=1 all
#   plain  the others, if `make test` may have skipped some of their tests
#
# The lists follow from the code, so a new package or goroutine needs no entry here.
# cmd/provision is in both, and divides its tests itself: see unraced_test.go there.
set -euo pipefail
cd "$(dirname "$0")/.."
run=${1:?name the run: race or plain}
shift

# The product runs in other processes here, without the race detector, and the emulators have it in
# their own tests.
BLACK_BOX=./e2e/chaos

module=$(go list -m)
go list -test -f '{{.ImportPath}} {{join .Deps " "}}' ./... | while read -r binary deps; do
	[[ $binary == *.test ]] || continue
	package=.${binary#"$module"} package=${package%.test}
	if [[ " $* " == *" $package "* ]]; then
		continue
	elif [ "$package" = ./cmd/provision ]; then
		belongs=$run
	elif [ "${FULL:-}" = 1 ]; then
		belongs=race
	elif [ "$package" != "$BLACK_BOX" ] && grep -qE '^\s*go \S+\(|\.(Go|TryGo|AfterFunc)\(' "$package"/*.go; then
		belongs=race
	elif [[ " $deps " == *" $module/e2e/needs "* ]] || grep -qF 'testing.Short()' "$package"/*.go; then
		belongs=plain
	else
		continue
	fi
	[ "$belongs" != "$run" ] || echo "$package"
done
