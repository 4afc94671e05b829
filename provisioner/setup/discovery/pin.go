package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/bmcaddr"
)

const (
	insecureKey    = "bmc.insecure"
	fingerprintKey = "bmc.fingerprint"
)

// AwaitsFirstContact reports whether a BMC has a key, and nothing says which one to trust.
func AwaitsFirstContact(b inventory.BMC) bool {
	return hasTLS(b.Address) && !hasTrust(b)
}

func hasTrust(b inventory.BMC) bool { return b.Fingerprint != "" || b.CAFile != "" || b.Insecure }

func hasTLS(address string) bool {
	a, err := bmcaddr.Parse(address)

	return err == nil && a.Scheme == bmcaddr.HTTPS
}

// learnKey fixes the key before the login, so that the one which is saved is the one that got the password.
func (s Scanner) learnKey(ctx context.Context, job *Job) error {
	node := job.node()
	isFirstContact := AwaitsFirstContact(node.BMC)

	switch {
	case job.PinnedBy != nil && !hasTLS(job.Address):
		return fmt.Errorf("%s has pinned the key at this address, and plain HTTP presents none: use https://", job.PinnedBy.ID())
	case node.BMC.Fingerprint != "", !job.Pin && !isFirstContact:
		return nil
	}

	key, err := s.ReadKey(ctx, node)
	if unknown, is := errors.AsType[*bmc.KeyError](err); is && isFirstContact {
		job.Key = unknown.Presented
		job.Pin = true

		return nil
	}

	if job.Pin { // otherwise a CA of this host has verified it, and will verify the next key too
		job.Key = key
	}

	return err
}

// KeyChange is a BMC that presents another key than the one that its job has pinned.
type KeyChange struct {
	Job               *Job
	Pinned, Presented string
}

// FindKeyChanges sends no request. It leaves a BMC that fails in another way to the scan, which reports that.
func (s Scanner) FindKeyChanges(ctx context.Context, jobs []*Job) []KeyChange {
	changes := make([]KeyChange, len(jobs))

	var group errgroup.Group
	group.SetLimit(parallel)

	for i, job := range jobs {
		if job.BMC.Fingerprint == "" || job.PinnedBy != nil || !hasTLS(job.Address) {
			continue
		}

		group.Go(func() error {
			if s.knock(ctx, job.Target) == nil {
				_, err := s.ReadKey(ctx, job.node())
				if key := bmc.FindChangedKey(err); key != nil {
					changes[i] = KeyChange{Job: job, Pinned: key.Pinned, Presented: key.Presented}
				}
			}

			return nil
		})
	}

	_ = group.Wait() // the functions return no errors

	return slices.DeleteFunc(changes, func(c KeyChange) bool { return c.Job == nil })
}

// HasNewKey reports whether a person has confirmed another key than the pinned one.
func (j Job) HasNewKey() bool { return j.BMC.Fingerprint != "" && j.Key != "" && j.PinnedBy == nil }

// pinKey saves the key that got the password. The pin overrides bmc.insecure, which would only mislead a reader of the file, and
// accept any key once the pin is deleted.
func (d *decider) pinKey(p *Proposal) {
	if !p.Pin || cmp.Or(p.Key, p.BMC.Fingerprint) == "" {
		return
	}

	p.Fields = slices.DeleteFunc(p.Fields, func(f Field) bool { return f.Name == insecureKey })

	// The scan has not used the settings of a node that had no address.
	hasOwnPin := p.attach && d.readValue(p.File, "bmc", "fingerprint") != ""
	if p.Key != "" && !hasOwnPin {
		p.Fields = append(p.Fields, Field{fingerprintKey, []string{p.Key}})
		p.overwrites = p.overwrites || p.HasNewKey()
	}

	if p.Node != nil && d.readValue(p.File, "bmc", "insecure") == "true" {
		p.Fields = append(p.Fields, Field{insecureKey, []string{"false"}})
		p.overwrites = true
	}
}

// pinConfirmedKey saves a new key although the login has failed, or the machine is another one, as after a swap of the mainboard.
// Otherwise the old key would hide those causes from every other command (I24).
func (d *decider) pinConfirmedKey(p *Proposal) {
	if p.Node != nil && p.HasNewKey() && bmc.FindChangedKey(p.Err) == nil {
		d.pinKey(p)
		p.pinsOnly = true
	}
}
