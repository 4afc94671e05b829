// Package controllers decides from a cluster's controller Leases which states may change it.
package controllers

import (
	"context"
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

// FindBlocking returns a Lease that forbids a state to change nodes with these site labels.
//
// A state with a Lease of its own is one of the cluster's controllers. It stays one while its daemon is stopped, unless the
// Lease has expired and another state has taken over its nodes.
func FindBlocking(all []kubernetes.ControllerLease, state string, sites []string) (kubernetes.ControllerLease, bool) {
	isController := slices.ContainsFunc(all, func(l kubernetes.ControllerLease) bool {
		return l.State == state && (isCurrent(l) || len(Rivals(all, l)) == 0)
	})
	i := slices.IndexFunc(all, func(l kubernetes.ControllerLease) bool {
		return isCurrent(l) && (l.Site == "" || slices.Contains(sites, l.Site))
	})
	if isController || i < 0 {
		return kubernetes.ControllerLease{}, false
	}
	return all[i], true
}

// Rivals returns the current Leases of other states that cover nodes of own.
func Rivals(all []kubernetes.ControllerLease, own kubernetes.ControllerLease) []kubernetes.ControllerLease {
	return slices.DeleteFunc(slices.Clone(all), func(l kubernetes.ControllerLease) bool {
		return l.State == own.State || !isCurrent(l) || l.Site != own.Site && l.Site != "" && own.Site != ""
	})
}

func isCurrent(l kubernetes.ControllerLease) bool { return time.Now().Before(l.Expires) }
