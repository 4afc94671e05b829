// Package contract says what a running Talos cluster does, as tests that know only the Talos API and the
// Kubernetes API. They run against real Talos 1.13 to 1.15 in e2e/cluster, and against the emulator in this package.
// RunMachine does the same for one machine with a disk, which real Talos has only in QEMU.
// If the two differ, the emulator is wrong.
package contract

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/internal/clock"
)

// Cluster is a ready cluster with v1alpha1 configs. The tests leave it with one member of etcd.
type Cluster struct {
	// Version is the one of Talos on all nodes, such as v1.14.1.
	Version string
	// Talosconfig is the path of the administrator's.
	Talosconfig string
	// ControlPlanes are three, and share the VIP. The tests need one of the Workers.
	ControlPlanes, Workers []netip.Addr
	// VIP is the endpoint of the Kubernetes API.
	VIP netip.Addr
	// CNIManifest is the URL of a manifest that the control planes can download.
	CNIManifest string
	// NoKubernetes skips what needs the Kubernetes API.
	NoKubernetes bool
	// Poll is the time between two looks. What must not happen is watched for ten of them.
	Poll time.Duration
}

// limit ends every wait. In QEMU on a busy host, real Talos needs more than five minutes to reboot.
const limit = 15 * time.Minute

// Run runs the tests one after the other. Each restores the configs that it has changed.
func Run(t *testing.T, c Cluster) {
	t.Helper()
	for _, test := range []struct {
		name string
		run  func(suite)
	}{
		{"ADryRunChangesNothing", suite.dryRun},
		{"ALiveChangeIsActiveAndStoredWithoutAReboot", suite.liveChange},
		{"ATriedConfigIsNotStoredAndIsRolledBack", suite.tryAndRollBack},
		{"ATriedConfigStaysIfItIsAppliedAgain", suite.tryAndKeep},
		{"AChangeThatNeedsARebootIsRefusedOrRebootsUntilTalos113", suite.changeWithReboot},
		{"AChangeThatNeedsARebootIsTakenWithoutOneSinceTalos114", suite.changeWithoutReboot},
		{"AStagedConfigIsActiveAfterAReboot", suite.stagedChange},
		{"ARefusedLabelOrTaintKeepsLaterOnesOut", suite.labelsAndTaints},
		{"ManifestsAreCreatedOnceAndNeverUpdated", suite.manifests},
		{"TheHealthCheckSkipsNodeReadinessWithoutACNI", suite.healthWithoutCNI},
		{"StaticPodsFollowEtcdAndTheKubeletAfterABoot", suite.bootOrder},
		{"AControlPlaneIsReadyWithoutAnyStaticPodStatus", suite.readyWithoutStatuses},
		{"AKubeletRestartMovesTheVIP", suite.kubeletRestartMovesVIP},
		{"ACrashingAPIServerKeepsTheVIPUntilItIsRepaired", suite.crashingAPIServer},
		{"ADisabledSchedulerHasNoStaticPodAndReplacesTheAPIServerUntilTalos113", suite.disabledScheduler},
		{"AKubeletTypoFailsItsControllerUntilItIsReverted", suite.kubeletTypo},
		{"AReservedAPIServerFlagFailsItsControllerUntilItIsReverted", suite.reservedFlag},
		{"AnAuditPolicyTypoFailsItsControllerUntilItIsReverted", suite.auditPolicyTypo},
		{"AnUnapprovedKubeletCertificateIsADiagnostic", suite.unapprovedCSR},
		{"ImagesArePulledListedAndRemovedByNamespace", suite.imageNamespaces},
		{"EtcdReportsItsMembershipSinceTalos115", suite.etcdMembership},
		{"EtcdIsDefragmentedAndDisarmed", suite.etcdMaintenance},
		{"EtcdListsTheControlPlanesAndMovesItsLeader", suite.etcdLeadership},
		{"AnEtcdDowngradeLowersTheStorageVersionOfAllMembers", suite.etcdDowngrade},
		{"EtcdMembersAreRemovedOrLeave", suite.etcdRemoval},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(suite{t, c}) })
	}
}

// suite is one test on the cluster.
type suite struct {
	*testing.T
	Cluster
}

func (s suite) isTalos113() bool { return strings.HasPrefix(s.Version, "v1.13.") }

// look is one observation. It returns an error if something is not as it should be.
type look func(context.Context) error

// attempt limits a look, because a connection to a node that reboots may hang.
func (s suite) attempt(l look) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.Context()), 20*time.Second) // cleanups look too
	defer cancel()
	return l(ctx)
}

func (s suite) pause() { _ = clock.Sleep(context.WithoutCancel(s.Context()), s.Poll) }

// must ends the test unless the first look succeeds.
func (s suite) must(what string, l look) {
	s.Helper()
	if err := s.attempt(l); err != nil {
		s.Fatalf("%s: %v", what, err)
	}
}

// eventually ends the test unless a look succeeds within the limit.
func (s suite) eventually(what string, l look) {
	s.Helper()
	for start := time.Now(); ; s.pause() {
		err := s.attempt(l)
		if err == nil {
			s.Logf("after %s: %s", time.Since(start).Round(s.Poll), what)
			return
		}
		if time.Since(start) > limit {
			s.Fatalf("%s: not within %s: %v", what, limit, err)
		}
	}
}

// keeps ends the test unless ten looks in a row succeed.
func (s suite) keeps(what string, l look) {
	s.Helper()
	for range 10 {
		s.pause()
		s.must(what, l)
	}
}

// expect returns err, or else an error if the values differ.
func expect[T comparable](got, want T, err error) error {
	if err == nil && got != want {
		return fmt.Errorf("got %v, want %v", got, want)
	}
	return err
}
