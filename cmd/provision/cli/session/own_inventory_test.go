package session

import (
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/api"
)

func TestI24ACommitThatTheDaemonHasRejectedIsNotToBePushedAgain(t *testing.T) {
	t.Parallel()
	clone := t.TempDir()
	nodes := filepath.Join(clone, "nodes")
	file := filepath.Join(nodes, "prod/a.yaml")
	s := &Session{App: &App{Flags: Flags{Inventory: nodes, Cluster: "prod"}}}
	s.Config.Inventory = nodes

	clitest.WriteNested(t, file, "serial: S4A\n")
	info := api.InventoryInfo{Commit: &api.Commit{Hash: clitest.CommitFolder(t, clone)}}

	clitest.WriteFile(t, file, "serail: S4B\n")
	typo := clitest.CommitFolder(t, clone)
	push := s.compareWithDaemon(t.Context(), info, "").remedy

	info.Refused = &api.Refusal{Generation: typo}
	if got := s.compareWithDaemon(t.Context(), info, "").remedy; got == push || got == "" {
		t.Errorf("the remedy for the pushed typo is %q", got)
	}

	clitest.WriteFile(t, file, "serial: S4B\n")
	if got := s.compareWithDaemon(t.Context(), info, "").remedy; got != push {
		t.Errorf("the remedy for its correction is %q, want %q", got, push)
	}
}
