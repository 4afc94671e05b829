package api

import "github.com/talos-provision/provision/provisioner/state/store"

// Job is an installation, a rollout, a removal or a restore.
type Job struct {
	store.Past
	// Active means that this daemon works on it, and can stop it.
	Active bool `json:"active"`
}
