#!/usr/bin/env bash
# Divides the packages among the runs of CI, so that each test runs once: packages.sh race|plain|short [LEFT-OUT...]
#
#   race   those whose code or tests start a goroutine; with FULL=1 all
#   plain  the others, if -short would skip some of their tests
#   short  the rest, for `make test`
#
# The lists follow from the code, so a new package or goroutine needs no entry here.
# A package that calls racesplit.Select is in the first two.
set -euo pipefail
cd "$(dirname "$0")/.."
run=${1:?name the run: race, plain or short}
shift

# These start goroutines, but the race detector would find nothing new in their own tests.
WITHOUT_DETECTOR=(
	# The product runs in other processes, which do not have the detector.
	./cmd/fleetsim ./e2e/chaos
	# The raced fleet tests of e2e/cli run these emulators.
	./bmc/redfishtest ./e2e/firmware ./e2e/fleet ./e2e/internal/contract ./e2e/kubeapi ./e2e/talosnode
	# They also run the one loop over nodes that each of these has. Their own tests mostly generate configs.
	./internal/setup/adopt ./internal/setup/migrate ./provisioner/machineconfig
)

module=$(go list -m)
go list -test -f '{{.ImportPath}} {{join .Deps " "}}' ./... | while read -r binary deps; do
	[[ $binary == *.test ]] || continue
	package=.${binary#"$module"} package=${package%.test}
	if [[ " $* " == *" $package "* ]]; then
		continue
	elif grep -qF 'racesplit.Select(' "$package"/*_test.go; then
		belongs='race plain'
	elif [ "${FULL:-}" = 1 ]; then
		belongs=race
	elif [[ " ${WITHOUT_DETECTOR[*]} " != *" $package "* ]] && grep -qE '^\s*go \S+\(|\.(Go|TryGo|AfterFunc)\(' "$package"/*.go; then
		belongs=race
	elif [[ " $deps " == *" $module/e2e/needs "* ]] || grep -qF 'testing.Short()' "$package"/*.go; then
		belongs=plain
	else
		belongs=short
	fi
	[[ " $belongs " != *" $run "* ]] || echo "$package"
done
