package controllers

import (
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/kubernetes"
)

func TestWhichLeaseBlocksAState(t *testing.T) {
	t.Parallel()
	type leases = []kubernetes.ControllerLease
	current := func(state, site string) kubernetes.ControllerLease {
		return kubernetes.ControllerLease{State: state, Site: site, Expires: time.Now().Add(time.Hour)}
	}
	expired := func(state, site string) kubernetes.ControllerLease {
		return kubernetes.ControllerLease{State: state, Site: site, Expires: time.Now().Add(-time.Second)}
	}
	at := func(host, dir string) kubernetes.ControllerLease {
		l := current("own", "")
		l.Contact = kubernetes.Contact{Host: host, StateDir: dir}
		return l
	}
	for name, c := range map[string]struct {
		leases leases
		sites  []string // of the nodes that the state "own" would change
		want   string
	}{
		"no daemon":                                 {nil, []string{""}, ""},
		"another state":                             {leases{current("other", "")}, []string{"paris"}, "other"},
		"another state that has expired":            {leases{expired("other", "")}, []string{""}, ""},
		"the successor of an expired state":         {leases{expired("old", ""), current("new", "")}, []string{""}, "new"},
		"the same state":                            {leases{current("own", "")}, []string{""}, ""},
		"the same state in another site":            {leases{current("own", "berlin")}, []string{"berlin"}, ""},
		"two daemons for the same nodes":            {leases{current("other", ""), current("own", "")}, []string{""}, "other"},
		"the same directory":                        {leases{at("srv", "/state")}, []string{""}, ""},
		"the original in another directory":         {leases{at("srv", "/original")}, []string{""}, "own"},
		"the original on another host":              {leases{at("old", "/state")}, []string{""}, "own"},
		"the original in etcd":                      {leases{at("srv", "")}, []string{""}, "own"},
		"a state that another has replaced":         {leases{expired("own", ""), current("other", "")}, []string{""}, "other"},
		"a site that a daemon for all has replaced": {leases{expired("own", "paris"), current("other", "")}, []string{"paris"}, "other"},
		"a site whose daemon is stopped":            {leases{expired("own", "paris"), current("other", "berlin")}, []string{"paris", "berlin"}, ""},
		"nodes of a site without a daemon":          {leases{current("other", "berlin")}, []string{"paris", ""}, ""},
		"the daemon of the nodes' site":             {leases{current("b", "berlin"), current("p", "paris")}, []string{"paris"}, "p"},
	} {
		if got, found := FindBlocking(c.leases, at("srv", "/state"), c.sites); got.State != c.want || found != (c.want != "") {
			t.Errorf("%s: blocked by %q (%t), want %q", name, got.State, found, c.want)
		}
	}
}
