package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/derive"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/setup/bundlefile"
	"github.com/talos-provision/provision/provisioner/status/health"
	"github.com/talos-provision/provision/provisioner/talos"
)

// importedSecrets is the output of `cluster rotate --from-cluster`. Its JSON is stable.
type importedSecrets struct {
	Cluster string `json:"cluster"`
	File    string `json:"file"`
	// Secrets are the names of those that differ from the cluster's.
	Secrets []string           `json:"secrets"`
	Written bool               `json:"written"`
	Storage bundlefile.Storage `json:"storage,omitzero"`
}

// importSecrets updates the secrets bundle of a cluster from its control planes, after another tool has rotated some secrets. It changes
// no node. talosconfig is a file that replaces the inventory's credentials, or "". The inventory must have been read.
func (s *session) importSecrets(ctx context.Context, cluster, talosconfig string) error {
	file, err := configured(bundlefile.Open(s.config.Inventory, s.tree.Nodes, cluster))
	if err != nil {
		return err
	}
	if state := file.Bundle.Rotation; state != nil {
		return &statusError{exitRefused, fmt.Sprintf("%s has an unfinished rotation, in the pass %s: pull, or finish it with `%s`", file.Path, state.Pass, s.flags.propose("cluster rotate"))}
	}
	controlPlanes, err := s.readControlPlanes(ctx, cluster, talosconfig)
	if err != nil {
		return planError(ctx, err)
	}
	next, changed, err := derive.ImportSecrets(s.configSource(), controlPlanes, time.Now())
	if err != nil {
		return &statusError{exitRefused, "nothing was written: " + err.Error()}
	}
	result := importedSecrets{Cluster: cluster, File: file.Path, Secrets: append([]string{}, changed...)}
	if len(changed) > 0 {
		if result.Storage, err = s.planStorage(ctx, file, next, nil); err != nil {
			return &statusError{exitRefused, "nothing was written: " + err.Error()}
		}
	}
	if !s.asJSON {
		result.printPlan(s)
	}
	if len(changed) > 0 && !s.flags.dryRun {
		if err := s.confirmImport(ctx); err != nil {
			return err
		}
		if err := file.Write(ctx, next); err != nil {
			return withWriteStatus(err)
		}
		result.Written = true
		say(s.errOut, "wrote the secrets bundle: %s\n", adviseSharing(file.Path, result.Storage))
	}
	if len(changed) == 0 || result.Written {
		err = s.renewTalosconfig(ctx, cluster, next)
	}
	if err == nil && s.asJSON {
		return s.printJSON(result)
	}
	return err
}

func (s *session) configSource() machineconfig.Source {
	return machineconfig.Source{Inventory: s.config.Inventory, Registry: s.config.Upgrade.Registry}
}

func (r importedSecrets) printPlan(s *session) {
	if len(r.Secrets) == 0 {
		say(s.out, "%s already has the secrets that the control planes of %s run\n", r.File, r.Cluster)
		return
	}
	titles := make([]string, 0, len(r.Secrets))
	for _, name := range r.Secrets {
		secret, _ := rotation.Find(name) // the names are those of the table
		titles = append(titles, secret.Title)
	}
	sayList(s.out, fmt.Sprintf("The control planes of %s run these secrets, which replace those in %s", r.Cluster, r.File), titles)
	printStorage(s.out, r.File, r.Storage)
	if s.flags.dryRun {
		say(s.out, "Nothing was written.\n")
	}
}

func (s *session) confirmImport(ctx context.Context) error {
	switch {
	case s.flags.yes:
		return nil
	case !s.terminal:
		return &statusError{exitRefused, "the secrets bundle would be rewritten, and there is no terminal to confirm: pass --yes"}
	}
	say(s.errOut, "\nTheir old keys are deleted from the file. No node is changed.\nContinue? Type yes: ")
	return s.askYes(ctx)
}

// readControlPlanes returns the active configs of those that answer. A dead one must not stand in the way, because its removal needs
// working credentials.
func (s *session) readControlPlanes(ctx context.Context, cluster, talosconfig string) ([]derive.RunningNode, error) {
	r, err := s.openWithTalosconfig(ctx, cluster, talosconfig)
	if err != nil {
		return nil, err
	}
	var members []health.RunningConfig
	s.meanwhile(func() string { return "reading the machine configs of " + cluster }, func() { members, err = r.RunningConfigs(ctx) })
	if err != nil {
		return nil, err
	}
	var read []derive.RunningNode
	var rejecting, failures []string
	for _, m := range members {
		switch {
		case m.Err == nil && m.Config.ControlPlane():
			read = append(read, m.RunningNode)
		case m.Err == nil:
		case m.ControlPlane && errors.Is(m.Err, talos.ErrWrongPKI):
			rejecting = append(rejecting, m.Node.Name)
		default:
			failures = append(failures, fmt.Sprintf("%s was not read: %v", m.Node.Name, m.Err))
		}
	}
	switch {
	case len(rejecting) > 0 && len(read) == 0:
		return nil, &statusError{exitFailed, fmt.Sprintf("the credentials are rejected by %s: run `%s`, where FILE is the talosconfig that `talosctl rotate-ca` has written or printed",
			foldNames(rejecting), s.flags.propose("cluster rotate", "--from-cluster", "--talosconfig", "FILE"))}
	case len(rejecting) > 0:
		return nil, &statusError{exitRefused, fmt.Sprintf("nothing was written: the control planes disagree, because the credentials are accepted by %s and rejected by %s; "+
			"if `talosctl rotate-ca` was interrupted, finish it with `talosctl edit machineconfig`: give every node the new CA as machine.ca, and then remove the old one from machine.acceptedCAs",
			read[0].Node.Name, foldNames(rejecting))}
	case len(read) == 0:
		return nil, &statusError{exitFailed, strings.Join(append([]string{"no control plane of " + cluster + " can be read: check their addresses in the inventory"}, failures...), "\n")}
	}
	for _, failure := range failures {
		say(s.errOut, "warning: %s\n", failure)
	}
	return read, nil
}

func (s *session) openWithTalosconfig(ctx context.Context, cluster, talosconfig string) (*health.Cluster, error) {
	nodes := slices.DeleteFunc(slices.Clone(s.tree.Nodes), func(n inventory.Node) bool { return n.Cluster != cluster })
	var access *talos.Access
	if talosconfig != "" {
		var err error
		if access, err = readTalosconfigFlag(ctx, talosconfig); err != nil {
			return nil, err
		}
	}
	r, err := configured(health.OpenWith(cluster, nodes, s.configSource(), access))
	if err == nil {
		s.recallMachines(ctx, r)
	}
	return r, err
}
