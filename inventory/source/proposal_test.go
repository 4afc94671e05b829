package source_test

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/go-git/go-git/v5/plumbing"

	"github.com/talos-provision/provision/inventory/source"
)

// propose commits files to another ref than the branch that is followed.
func (u *upstream) propose(t *testing.T, ref string, files map[string]string) string {
	t.Helper()
	head, err := u.repo.Head()
	must(t, err)
	hash := u.commit(t, files)
	must(t, u.repo.Storer.SetReference(plumbing.NewHashReference(plumbing.ReferenceName(ref), plumbing.NewHash(hash))))
	u.reset(t, head.Hash().String())
	return hash
}

func TestTheHeadOfAnotherBranchIsInspectedAndNeverUsed(t *testing.T) {
	t.Parallel()
	eachRemote(t, func(t *testing.T, u *upstream, reach func(*source.GitOptions)) {
		u.commit(t, map[string]string{"k8s/n1.yaml": "serial: FIRST1\n"})
		early := u.propose(t, "refs/heads/early", map[string]string{"k8s/n1.yaml": "serial: EARLY\n"})
		inUse := u.commit(t, map[string]string{"k8s/n1.yaml": "serial: SECOND2\n"})
		s, _ := following(t, u, reach)
		load(t, s)
		late := u.propose(t, "refs/heads/late", map[string]string{"k8s/n1.yaml": "serial: LATE\n"})
		for hash, want := range map[string]struct {
			serial string
			behind bool
		}{early: {"EARLY", true}, late: {"LATE", false}, inUse: {"SECOND2", false}} {
			var got source.Proposal
			must(t, s.Inspect(t.Context(), hash, func(p source.Proposal) error { got = p; return nil }))
			if serial := got.Tree.Nodes[0].Serial; serial != want.serial || got.Behind != want.behind {
				t.Errorf("the serial is %s, and behind is %t; want %+v", serial, got.Behind, want)
			}
			if _, err := os.Stat(got.Root); err == nil {
				t.Error("the files of the commit were left behind")
			}
		}
		if g := load(t, s); g.ID != inUse || g.Tree.Nodes[0].Serial != "SECOND2" || s.Status().Refusal != nil {
			t.Errorf("the source uses %s, want %s", g.ID, inUse)
		}
	})
}

func TestOnlyTheValidHeadOfABranchIsInspected(t *testing.T) {
	t.Parallel()
	eachRemote(t, func(t *testing.T, u *upstream, reach func(*source.GitOptions)) {
		former := u.commit(t, map[string]string{"k8s/n1.yaml": "serial: FIRST1\n"})
		head := u.commit(t, map[string]string{"k8s/n1.yaml": "serial: SECOND2\n"})
		s, _ := following(t, u, reach)
		load(t, s)
		for name, hash := range map[string]string{
			"a fork's request": u.propose(t, "refs/pull/1/head", map[string]string{"k8s/n1.yaml": "serial: FORK\n"}),
			"invalid":          u.propose(t, "refs/heads/invalid", map[string]string{"k8s/n1.yaml": "ip: nonsense\n"}),
			"a host's file":    u.propose(t, "refs/heads/host", map[string]string{"k8s/n1.yaml": "schematic: " + keep(t, "s.yaml", "customization: {}\n") + "\n"}),
			"no head":          former, "a prefix": head[:12], "a path": "../" + head[3:],
		} {
			if err := s.Inspect(t.Context(), hash, func(source.Proposal) error { return nil }); !errors.Is(err, source.ErrNoProposal) {
				t.Errorf("%s: got %v", name, err)
			}
		}
	})
}

func TestOneCommitIsInspectedAtATime(t *testing.T) {
	t.Parallel()
	u := newUpstream(t)
	head := u.commit(t, map[string]string{"k8s/n1.yaml": "serial: FIRST1\n"})
	s, _ := following(t, u, nil)
	load(t, s)
	must(t, s.Inspect(t.Context(), head, func(p source.Proposal) error {
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if err := s.Inspect(ended, head, nil); !errors.Is(err, context.Canceled) {
			t.Errorf("a second call did not wait: %v", err)
		}
		_, err := os.Stat(p.Root)
		return err
	}))
}
