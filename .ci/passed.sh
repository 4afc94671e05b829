# shellcheck shell=bash
# Remembers with which inputs a slow stage has passed on this machine. The rest of the product is no input:
# emulated fleets, the README's boot in QEMU and a cluster of real Talos test it in every run.

PASSED=${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision/passed

# These are pathspecs of git.
COMMON_INPUTS=(.ci Makefile go.mod go.sum)
FIRMWARE_INPUTS=(
  bmc pxe inventory/identity inventory/render provisioner/install provisioner/host
  ':(glob)e2e/*' e2e/qemu e2e/bench/bootserver e2e/internal/lab
)
RELEASE_INPUTS=(
  deploy Dockerfile .dockerignore .github LICENSE tools e2e/install
  cmd/provision/settings ':(glob)internal/cli/serve*.go' docs/examples docs/install.md docs/operations.md
)
# Go's test cache does not see the files that the child process of a test reads, such as a Helm chart.
PROGRAMS_INPUTS=(. ':!*.go' ':!*.md')

# digest_of firmware|release|programs prints a digest of the stage's files as they are now, of Go, and of the system's packages.
# It prints nothing outside a git checkout.
digest_of() {
  local -n inputs=${1^^}_INPUTS
  git rev-parse --git-dir >/dev/null 2>&1 || return 0
  {
    go version
    uname -r
    dpkg-query --show 2>&1 || true
    # A file that was deleted is still listed, and the error takes its place.
    git ls-files -z --cached --others --exclude-standard -- "${COMMON_INPUTS[@]}" "${inputs[@]}" | sort -z | xargs -0 sha256sum 2>&1 || true
  } | sha256sum | cut -d ' ' -f 1
}

# has_passed STAGE DIGEST
has_passed() { [ "${FULL:-}" != 1 ] && [ -n "$2" ] && [ -e "$PASSED/$1-$2" ]; }

# record_pass STAGE DIGEST does not count a run for which TESTFLAGS may have selected some tests.
record_pass() {
  if [ -n "$2" ] && [ -z "${TESTFLAGS:-}" ]; then
    mkdir -p "$PASSED"
    touch "$PASSED/$1-$2"
  fi
}
