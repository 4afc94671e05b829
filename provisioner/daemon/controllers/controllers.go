// Package controllers decides which states may change a cluster: by its controller Leases, and by the daemons that its
// repository names.
package controllers

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/kubernetes"
)

const (
	// RenewInterval is the time between two renewals of a Lease.
	RenewInterval = time.Minute
	// LeaseDuration outlasts a reboot of the daemon's host, and dwarfs the usual difference between two clocks.
	LeaseDuration = 15 * time.Minute
	// Timeout limits the wait for a kubeconfig, and then that for the Kubernetes API.
	Timeout = 5 * time.Second
)

// API reaches the Leases of one cluster. *kubernetes.Cluster implements it.
type API interface {
	ControllerLeases(ctx context.Context) ([]kubernetes.ControllerLease, error)
	RenewControllerLease(ctx context.Context, l kubernetes.ControllerLease) error
}

// FindBlocking returns a Lease that forbids the state of own to change nodes with these site labels.
//
// A state with a Lease of its own is one of the cluster's controllers. It stays one while its daemon is stopped, unless another
// state has a current Lease for its nodes.
func FindBlocking(all []kubernetes.ControllerLease, own kubernetes.ControllerLease, sites []string) (kubernetes.ControllerLease, bool) {
	isController := slices.ContainsFunc(all, func(l kubernetes.ControllerLease) bool {
		return isSameState(l, own) && len(Rivals(all, l)) == 0
	})
	i := slices.IndexFunc(all, func(l kubernetes.ControllerLease) bool {
		return !isSameState(l, own) && isCurrent(l) && (l.Site == "" || slices.Contains(sites, l.Site))
	})
	if isController || i < 0 {
		return kubernetes.ControllerLease{}, false
	}
	return all[i], true
}

// isSameState tells a state from its copies, which have its ID in another place. A state in etcd has no directory, and is the
// same on every host.
func isSameState(a, b kubernetes.ControllerLease) bool {
	switch {
	case a.State != b.State:
		return false
	case a.Host == "" || b.Host == "": // a program that embeds the daemon need not say where it is
		return true
	case a.StateDir == "" && b.StateDir == "":
		return true
	}
	return IsSamePlace(a.Contact, b.Contact)
}

// IsSamePlace reports whether two contacts name one state directory on one host.
func IsSamePlace(a, b kubernetes.Contact) bool {
	first, _ := os.Stat(a.StateDir) // SameFile is false for one that is missing
	second, _ := os.Stat(b.StateDir)
	return a.Host == b.Host && (a.StateDir == b.StateDir || os.SameFile(first, second))
}

// Rivals returns the current Leases of other states that cover nodes of own.
func Rivals(all []kubernetes.ControllerLease, own kubernetes.ControllerLease) []kubernetes.ControllerLease {
	return slices.DeleteFunc(slices.Clone(all), func(l kubernetes.ControllerLease) bool {
		return isSameState(l, own) || !isCurrent(l) || l.Site != own.Site && l.Site != "" && own.Site != ""
	})
}

func isCurrent(l kubernetes.ControllerLease) bool { return time.Now().Before(l.Expires) }
