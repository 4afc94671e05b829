#!/usr/bin/env bash
# Repeats the fleet tests of changed files under CPU load: stress.sh BASE COUNT [GO-TEST-FLAG...]
#
# A file has changed if it differs from the merge base of BASE and HEAD, committed or not.
set -euo pipefail
cd "$(dirname "$0")/.."
base=${1:?name the base: a branch or a commit}
count=${2:?give the number of repetitions}
shift 2

if ! fork=$(git merge-base "$base" HEAD); then
	echo "stress: cannot compare with '$base': set BASE to a branch or a commit" >&2
	exit 2
fi
changed=$(git diff --name-only --diff-filter=d "$fork" -- '*_test.go' && git ls-files --others --exclude-standard -- '*_test.go')

# any joins the lines of its input to a pattern for -run.
any() { echo "^($(sort -u | paste -sd '|'))\$"; }

# A test may reach its fleet through many helpers, so it is asked: a fleet test skips with FLEETS=skip.
declare -A patterns=()
for folder in $(xargs -r dirname <<<"$changed" | sort -u); do
	grep -qF 'needs.Fleet(' "$folder"/*_test.go || continue
	names=$(grep -x "$folder/[^/]*" <<<"$changed" | xargs sed -nE 's/^func (Test\w+)\(\w+ \*testing\.T\).*/\1/p')
	[ -n "$names" ] || continue
	echo "stress: looking for fleet tests in the changed files of $folder"
	if ! events=$(FLEETS=skip go test -json -vet=off -run "$(any <<<"$names")" "./$folder"); then
		echo "stress: the tests of $folder fail without load: run \`make check\`" >&2
		exit 1
	fi
	names=$(sed -nE '/the test starts a fleet/s/.*"Test":"(\w+).*/\1/p' <<<"$events")
	[ -z "$names" ] || patterns[$folder]=$(any <<<"$names")
done
if [ "${#patterns[@]}" = 0 ]; then
	echo "stress: nothing to run: no test file that differs from $base has a fleet test"
	exit 0
fi

# One loop for each processor. A loop ends by itself when this script is gone, even after SIGKILL.
load=()
trap 'kill "${load[@]}" 2>/dev/null || true' EXIT
for _ in $(seq "$(nproc)"); do
	while kill -0 $$ 2>/dev/null; do :; done &
	load+=($!)
done

status=0
for folder in "${!patterns[@]}"; do
	echo "stress: $count times in $folder: ${patterns[$folder]}"
	go test -vet=off -timeout 120m -count "$count" -run "${patterns[$folder]}" "$@" "./$folder" || status=1
done
exit "$status"
