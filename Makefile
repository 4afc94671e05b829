# Every target says what it is for: `make help`.
SHELL := /usr/bin/env bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

VERSION   ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
LDFLAGS   := -s -w -X main.version=$(VERSION)
GOTOOL    := go tool -modfile=tools/go.mod
MODULE    := github.com/talos-provision/provision
# These spare the compiler work: the binaries are stripped anyway, and the emulators and tests in e2e need no inlining.
GCFLAGS   := -gcflags=$(MODULE)/...=-dwarf=false "-gcflags=$(MODULE)/e2e/...=-dwarf=false -l"
# Targets without the race detector use the same flags, so that each package is compiled once.
# With the tag, the emulators and tests do without client-go's clientset: see e2e/kubeapi/client_slim.go.
BUILD     := GOFLAGS='-trimpath -tags=slimclient $(GCFLAGS)'
STATIC    := CGO_ENABLED=0 $(BUILD)
# A release has no tag, like the Dockerfile and `go install`. So its check also tests that variant.
RELEASE   := CGO_ENABLED=0 GOFLAGS=-trimpath
FUZZTIME  ?= 30s
CACHE     ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/talos-provision
LYCHEE    := PATH="$$PATH:$(CACHE)/lychee/bin" lychee --offline --include-fragments --no-progress
# `make lint` runs vet.
CACHED    := -vet=off -timeout 90m
GOTEST    := -count=1 $(CACHED)
# The compiler needs a fifth less time with this GOGC. TEST_RUN turns the test cache off where it is blind: see needs.NoCache.
TESTRUN   := GOGC=400 TEST_RUN=$$$$-$$(date +%s) bash tools/progress.sh 30
# Most tests wait for timers rather than for a processor, so several of them share one.
SHARED    := $(if $(filter 1,$(shell nproc 2>/dev/null)),-p 2 -parallel 3,-p 3 -parallel 6)
# With the race detector they compute much more, and too many at once would starve each other.
RACESHARED := $(if $(filter 1,$(shell nproc 2>/dev/null)),-p 1 -parallel 3,-p 3 -parallel 5)
# The packages that boot machines in QEMU run when all others have ended. Firmware waits a third of its time.
QEMU      := ./e2e ./e2e/qemu
QEMUSHARED := $(if $(filter 1,$(shell nproc 2>/dev/null)),-p 1,-p 2 -parallel 3)
# A lab with three control planes needs most of a core and 4 GB. More labs than cores only starve each other.
LABSHARED := $(or $(filter 1 2 3,$(shell nproc 2>/dev/null)),4)
# These libraries only compute: keys, signatures, YAML and regular expressions. The race detector would
# spend much of its time in them, so they are compiled without it.
UNWATCHED := $(addprefix crypto/internal/fips140/,bigmod edwards25519/... mlkem nistec/fiat sha3) regexp gopkg.in/yaml.v3 go.yaml.in/yaml/...
export RACEFLAGS := $(foreach library,$(UNWATCHED),-gcflags=$(library)=-race=false)
# By default, each process with the race detector sleeps for a second before it exits.
# The UNWATCHED libraries would use allocators that the race detector does not see, so reused memory would look like a race.
RACE      := CGO_ENABLED=1 $(BUILD) GORACE=atexit_sleep_ms=0 GOEXPERIMENT=nosizespecializedmalloc
# Do not add -exec, which turns the test cache off.
RACETEST  := -race $(RACEFLAGS)
GOTESTSUM := "$$($(STATIC) go tool -n -modfile=tools/gotestsum/go.mod gotestsum)" --format pkgname --format-hide-empty-pkg --hide-summary skipped

SHORTTEST := $(STATIC) $(TESTRUN) go test -short $(CACHED) -timeout 30m $(SHARED) $(TESTFLAGS)
SHORTRACE := $(RACE) $(TESTRUN) go test -short $(RACETEST) $(CACHED) $(RACESHARED) $(TESTFLAGS)
E2ETEST    = $(STATIC) E2E=required $(TESTRUN) $(GOTESTSUM) --jsonfile bin/tests/$@.json -- $(CACHED)
FULLRACE  := $(RACE) E2E=required $(TESTRUN) $(GOTESTSUM) -- $(RACETEST) $(GOTEST) -timeout 180m
PASSED    := $(if $(findstring -run,$(TESTFLAGS)),No test failed. A package with "no tests to run" has none that -run matches.,Passed.)
# $(call ALLBUT,FOLDER...) lists all other packages. With -e, a broken package stays in the list, and fails.
ALLBUT     = $$(go list -e -find ./... | grep -vxF $(patsubst ./%,-e $(MODULE)/%,$(1)))

.PHONY: help build cross check test stress race race-core race-full e2e e2e-fleets e2e-operator e2e-lab e2e-qemu e2e-readme e2e-cluster e2e-vm e2e-talos chaos lint tidy fmt demo demo-dashboard demo-ready demo-upgrade bench bench-commands bench-boot bench-cluster bench-fleet docs screenshots fuzz image deb release-check deps deps-cluster deps-vm clean

help: ## Show this list
	@awk 'BEGIN {FS = ":.*## "} /^[a-z0-9-]+:.*## / {printf "  %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

build: ## Build bin/provision and bin/fleetsim, static
	@$(STATIC) bash tools/build.sh -ldflags '$(LDFLAGS)' -o bin/ ./cmd/...

cross: ## Build bin/darwin-arm64/provision for macOS, which has every command but those that boot machines
	$(RELEASE) GOOS=darwin GOARCH=arm64 go build -ldflags '$(LDFLAGS)' -o bin/darwin-arm64/ ./cmd/provision

check: ## Run the tests that need only Go and start no fleet, those of the manual among them
	@FLEETS=skip $(SHORTTEST) ./...
	@echo '$(PASSED) Left to `make test`: the tests that start an emulated fleet.'

test: ## Run the tests that need only Go, whole installations of emulated fleets among them
	@$(SHORTTEST) ./...
	@echo '$(PASSED) Left to `make e2e`: the slow tests, and those that need root or other programs'
	@echo '(QEMU, a browser, etcd, kube-apiserver, talosctl, DHCP and TFTP clients).'

race: ## Run the tests of `make test`, except for e2e/cli, with the race detector (a C compiler)
	@$(SHORTRACE) $(call ALLBUT,./e2e/cli)

race-core: ## The same for bmc, pxe, the store and the daemon
	@$(SHORTRACE) ./bmc/... ./pxe/... ./provisioner/state/store/... ./provisioner/daemon/...

race-full: deps ## Run the tests of e2e-fleets, e2e-operator and e2e-qemu with the race detector (root; over an hour)
	@status=0; \
	  $(FULLRACE) $(RACESHARED) $(TESTFLAGS) $(call ALLBUT,$(QEMU) ./e2e/cluster) || status=1; \
	  $(FULLRACE) $(QEMUSHARED) $(TESTFLAGS) $(QEMU) || status=1; \
	  exit $$status

stress: ## Repeat the fleet tests of the files that differ from BASE (main) COUNT (20) times, under CPU load
	@$(STATIC) bash e2e/stress.sh '$(or $(BASE),main)' '$(or $(COUNT),20)' $(SHARED) $(TESTFLAGS)

e2e: ## Run e2e-fleets, e2e-operator, e2e-lab and e2e-qemu in turn, even if one fails (root); FULL=1 adds the rare boots
	@[ "$$(id -u)" = 0 ] || { echo 'make e2e installs packages and makes network namespaces, so run it as root. `make test` needs no root.' >&2; exit 2; }
	@bash tools/targets.sh e2e-fleets e2e-operator e2e-lab e2e-qemu
	@$(if $(findstring -run,$(TESTFLAGS)),echo 'A target with "DONE 0 tests" has none that -run matches.')

e2e-fleets: deps ## Run the tests that need neither QEMU nor real Talos, the slow ones too, except for e2e-operator (root)
	@$(E2ETEST) $(SHARED) $(TESTFLAGS) $(call ALLBUT,$(QEMU) ./e2e/cluster ./e2e/operator)

# Each of its worlds polls real API servers for as long as it runs. Beside other packages, that starves both.
e2e-operator: deps ## Let the simulated operator go through its bad days (root)
	@$(E2ETEST) $(SHARED) $(TESTFLAGS) ./e2e/operator

e2e-lab: deps ## Adopt and change one cluster of real Talos in containers (root)
	@$(E2ETEST) -count=1 $(TESTFLAGS) ./e2e/cluster

e2e-qemu: deps ## Boot machines with real firmware and iPXE in QEMU (root)
	@$(E2ETEST) -count=1 $(QEMUSHARED) $(TESTFLAGS) $(QEMU)

e2e-readme: deps ## Run only the README's commands, on emulated racks and on a machine in QEMU (root)
	@$(E2ETEST) -count=1 $(QEMUSHARED) -run TestTheReadme $(TESTFLAGS) ./e2e

e2e-cluster: deps-cluster ## Install, change and upgrade clusters of real Talos in containers (root)
	$(STATIC) E2E=required CLUSTER=all go test $(GOTEST) -timeout 240m -parallel $(LABSHARED) -v $(TESTFLAGS) ./e2e/cluster

e2e-vm: deps-vm ## Install, upgrade, roll back and wipe real Talos on a machine in QEMU (root; two idle cores)
	$(STATIC) E2E=required CLUSTER=vm go test $(GOTEST) -timeout 240m -v -run TestAVirtualMachine $(TESTFLAGS) ./e2e/cluster

chaos: deps ## Kill controllers of 300 nodes with all faults, 20 times for each of SEEDS ("1 2 3"); 15 minutes a seed. Then judge WORLDS ("1-100") that the program did not make, as many stops of a daemon, and as many bad days of a simulated operator
	$(STATIC) E2E=required WORLD_SEEDS='$(or $(WORLDS),1-100)' go test -count=1 -timeout 120m -parallel 8 -v ./e2e/operator
	$(STATIC) CHAOS_SEEDS='$(or $(SEEDS),1 2 3)' go test -count=1 -timeout 120m -v -run TestChaos ./e2e/chaos
	$(STATIC) CHAOS_SEEDS=all MODEL_SEEDS=2000 go test -count=1 -timeout 180m -run 'TestNeverLosesQuorum|TestI17' ./provisioner/job/rollout
	$(STATIC) E2E=required JOB_POINTS=all go test -count=1 -timeout 600m -parallel 4 -run TestI29AnInterruptedJob ./e2e/cli
	$(STATIC) PREFLIGHT=all go test -count=1 -timeout 60m ./provisioner/safety/preflight
	$(STATIC) MODEL_SEEDS=2000 go test -count=1 -timeout 60m -run TestModel ./provisioner/job/install
	$(STATIC) WORLD_SEEDS='$(or $(WORLDS),1-100)' go test -count=1 -timeout 120m -parallel 4 -v -run TestWorlds ./e2e/chaos

# Needs root. Under TCG each boot takes minutes: E2E_ACCEL=kvm where KVM works.
e2e-talos: ## Boot QEMU machines with real Talos files: TALOS_KERNEL=... TALOS_INITRAMFS=... [TALOS_VERSION=v1.13.9] [E2E_ACCEL=kvm]
	@for file in "$(TALOS_KERNEL)" "$(TALOS_INITRAMFS)"; do \
	  [ -f "$$file" ] || { echo "e2e-talos: there is no file '$$file'. Set TALOS_KERNEL and TALOS_INITRAMFS to kernel-amd64 and initramfs-amd64.xz" \
	    "of the Image Factory's schematic without any customization, and TALOS_VERSION to their version (v1.13.9 when it is not set)" >&2; exit 2; }; \
	done
	$(MAKE) deps
	$(RACE) E2E=required TALOS_KERNEL='$(abspath $(TALOS_KERNEL))' TALOS_INITRAMFS='$(abspath $(TALOS_INITRAMFS))' go test $(RACETEST) $(GOTEST) -timeout 120m $(TESTFLAGS) -v ./e2e

lint: ## Run golangci-lint, and look for vulnerabilities and licences of what is linked, as pinned in tools/
	$(STATIC) $(GOTOOL) golangci-lint run $(LINTFLAGS) ./...
	$(STATIC) go test -C tools/kubeoptions ./...
	$(STATIC) go test -C tools/licences ./... && $(RELEASE) go run -C tools/licences . -dir '$(CURDIR)' ./cmd/...
	$(STATIC) go test -C tools/vuln ./... && $(RELEASE) go run -C tools/vuln . -dir '$(CURDIR)' ./...

tidy: ## Check that go.mod and go.sum are as `go mod tidy` leaves them
	go mod tidy -diff

fmt: ## Format the code
	$(STATIC) $(GOTOOL) golangci-lint fmt ./...

demo: build ## Provision 12 emulated nodes in three chassis on this machine, without root
	@bin/provision demo -- $(DEMOFLAGS)

demo-dashboard: build ## The same through a daemon, with its dashboard to watch, until Ctrl-C
	@bin/provision demo dashboard -- $(DEMOFLAGS)

demo-ready: build ## Take six emulated nodes of two clusters from powered off to Ready, without root
	@bin/provision demo ready -- $(DEMOFLAGS)

demo-upgrade: build ## Take a running emulated cluster of 3+3 nodes two minor versions up, by a commit, without root
	@bin/provision demo upgrade -- $(DEMOFLAGS)

docs: ## Build the documentation into site/, and check every link of it (mkdocs and lychee; root the first time)
	sh docs/site/deps.sh '$(CACHE)/lychee'
	mkdocs build --strict --clean
	$(LYCHEE) '*.md' 'docs/**/*.md'
	$(LYCHEE) --root-dir '$(CURDIR)/site' --index-files index.html 'site/**/*.html'
	$(STATIC) go run ./docs/site/check site

screenshots: deps ## The manual's pictures of the dashboard into docs/images/, and every page in three widths into dist/screenshots/
	MANUAL_IMAGES='$(CURDIR)/docs/images' E2E=required go test -count=1 -run TestTheManualsPicturesComeFromARealDaemon ./e2e/dashboard
	SCREENSHOTS='$(CURDIR)/dist/screenshots' E2E=required go test -count=1 -run TestNoPageIsWiderThanItsWindow ./e2e/dashboard

bench: bench-commands ## Run the benchmarks, and bench-commands
	go test -run '^$$' -bench . -benchmem ./...

bench-commands: ## Measure each everyday command and route on 50 and 500 emulated nodes, beside an earlier commit
	bash e2e/deps.sh
	go run ./e2e/bench/fleet -commands . -nodes 50,500 -timeout 2h $(BENCHFLAGS)

bench-boot: ## Measure DHCP beside Kea and dnsmasq, and HTTP beside nginx (root; six minutes of a quiet machine)
	sh e2e/bench/deps.sh
	go run ./e2e/bench $(BENCHFLAGS)

bench-cluster: deps ## Upgrade Kubernetes, rotate CAs and reboot workers under traffic on real Talos, with talosctl and with provision in turn (root)
	$(STATIC) E2E=required go test -vet=off -timeout 180m -v -run '^$$' -bench 'KubernetesUpgrade|Rotation|RollingReboot' -benchtime 1x $(BENCHFLAGS) ./e2e/cluster

bench-fleet: ## Measure the time to Ready of emulated fleets, and what a run costs the controller
	cd provisioner/job/install && go test -run TestPrintTimeToReady -bench-fleet
	go run ./e2e/bench/fleet $(BENCHFLAGS)

fuzz: ## Fuzz every parser for FUZZTIME (30s) each
	@for pkg in $$(go list ./...); do \
	  for target in $$(go test -list '^Fuzz' $$pkg 2>/dev/null | grep '^Fuzz' || true); do \
	    echo "== $$pkg $$target"; go test -run '^$$' -fuzz "^$$target$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1x $$pkg; \
	  done; done

image: ## Build the container image with buildah, podman or docker; without a registry on a Debian made here
	VERSION='$(VERSION)' bash deploy/image/build.sh talos-provision:$(VERSION) talos-provision:latest

deb: ## Build the Debian package into dist/
	$(RELEASE) VERSION='$(VERSION)' bash deploy/deb/build.sh dist

release-check: deps ## Build all of a release, install it, boot it under systemd and as a container, and check it (root; 5 minutes)
	sh deploy/image/deps.sh
	$(RELEASE) VERSION='$(VERSION)' bash deploy/release/dist.sh dist
	$(MAKE) image
	$(RELEASE) INSTALL=required E2E=required VERSION='$(VERSION)' $(GOTESTSUM) --jsonfile bin/tests/release.json -- $(GOTEST) ./e2e/install

deps: ## Install what the end-to-end tests need (QEMU, OVMF, iPXE, a kernel, Talos); quick when it is all here
	bash e2e/deps.sh
	bash e2e/internal/taloslab/deps.sh

deps-cluster: deps ## Add what e2e-cluster needs: the two previous minor versions of Talos, CloudNativePG and PostgreSQL
	bash e2e/internal/taloslab/deps.sh cluster

deps-vm: deps ## Add what e2e-vm needs: the previous Talos, Debian's kernel and boot loader, and a Talos that fails to boot
	bash e2e/internal/taloslab/deps.sh vm

clean: ## Remove what was built
	rm -rf bin dist
