package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/cli/statuscmd"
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
func importSecrets(ctx context.Context, s *session.Session, cluster, talosconfig string) error {
	file, err := session.Configured(bundlefile.Open(s.Config.Inventory, s.Tree.Nodes, cluster))
	if err != nil {
		return err
	}
	if state := file.Bundle.Rotation; state != nil {
		return session.ExitWith(session.ExitRefused,
			fmt.Sprintf("%s has an unfinished rotation, in the pass %s: pull, or finish it with `%s`", file.Path, state.Pass, s.Flags.Propose("cluster rotate")))
	}
	controlPlanes, err := readControlPlanes(ctx, s, cluster, talosconfig)
	if err != nil {
		return planError(ctx, err)
	}
	next, changed, err := derive.ImportSecrets(configSource(s), controlPlanes, time.Now())
	if err != nil {
		return session.ExitWith(session.ExitRefused, "nothing was written: "+err.Error())
	}
	result := importedSecrets{Cluster: cluster, File: file.Path, Secrets: append([]string{}, changed...)}
	if len(changed) > 0 {
		if result.Storage, err = planStorage(ctx, s, file, next, nil); err != nil {
			return session.ExitWith(session.ExitRefused, "nothing was written: "+err.Error())
		}
	}
	if !s.AsJSON {
		result.printPlan(s)
	}
	if len(changed) > 0 && !s.Flags.DryRun {
		if err := confirmImport(ctx, s); err != nil {
			return err
		}
		if err := file.Write(ctx, next); err != nil {
			return session.WithWriteStatus(err)
		}
		result.Written = true
		session.Say(s.ErrOut, "wrote the secrets bundle: %s\n", adviseSharing(file.Path, result.Storage))
	}
	if len(changed) == 0 || result.Written {
		err = renewTalosconfig(ctx, s, cluster, next)
	}
	if err == nil && s.AsJSON {
		return s.PrintJSON(result)
	}
	return err
}

func configSource(s *session.Session) machineconfig.Source {
	return machineconfig.Source{Inventory: s.Config.Inventory, Registry: s.Config.Upgrade.Registry}
}

func (r importedSecrets) printPlan(s *session.Session) {
	if len(r.Secrets) == 0 {
		session.Say(s.Out, "%s already has the secrets that the control planes of %s run\n", r.File, r.Cluster)
		return
	}
	titles := make([]string, 0, len(r.Secrets))
	for _, name := range r.Secrets {
		secret, _ := rotation.Find(name) // the names are those of the table
		titles = append(titles, secret.Title)
	}
	session.SayList(s.Out, fmt.Sprintf("The control planes of %s run these secrets, which replace those in %s", r.Cluster, r.File), titles)
	printStorage(s.Out, r.File, r.Storage)
	if s.Flags.DryRun {
		session.Say(s.Out, "Nothing was written.\n")
	}
}

func confirmImport(ctx context.Context, s *session.Session) error {
	switch {
	case s.Flags.Yes:
		return nil
	case !s.Terminal:
		return session.ExitWith(session.ExitRefused, "the secrets bundle would be rewritten, and there is no terminal to confirm: pass --yes")
	}
	session.Say(s.ErrOut, "\nTheir old keys are deleted from the file. No node is changed.\nContinue? Type yes: ")
	return s.AskYes(ctx)
}

// readControlPlanes returns the active configs of those that answer. A dead one must not stand in the way, because its removal needs
// working credentials.
func readControlPlanes(ctx context.Context, s *session.Session, cluster, talosconfig string) ([]derive.RunningNode, error) {
	r, err := openWithTalosconfig(ctx, s, cluster, talosconfig)
	if err != nil {
		return nil, err
	}
	var members []health.RunningConfig
	s.Meanwhile(func() string { return "reading the machine configs of " + cluster }, func() { members, err = r.RunningConfigs(ctx) })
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
		return nil, session.ExitWith(session.ExitFailed, fmt.Sprintf("the credentials are rejected by %s: run `%s`, where FILE is the talosconfig that `talosctl rotate-ca` has written or printed",
			session.FoldNames(rejecting), s.Flags.Propose("cluster rotate", "--from-cluster", "--talosconfig", "FILE")))
	case len(rejecting) > 0:
		return nil, session.ExitWith(session.ExitRefused, fmt.Sprintf("nothing was written: the control planes disagree, because the credentials are accepted by %s and rejected by %s; "+
			"if `talosctl rotate-ca` was interrupted, finish it with `talosctl edit machineconfig`: give every node the new CA as machine.ca, and then remove the old one from machine.acceptedCAs",
			read[0].Node.Name, session.FoldNames(rejecting)))
	case len(read) == 0:
		return nil, session.ExitWith(session.ExitFailed,
			strings.Join(append([]string{"no control plane of " + cluster + " can be read: check their addresses in the inventory"}, failures...), "\n"))
	}
	for _, failure := range failures {
		session.Say(s.ErrOut, "warning: %s\n", failure)
	}
	return read, nil
}

func openWithTalosconfig(ctx context.Context, s *session.Session, cluster, talosconfig string) (*health.Cluster, error) {
	nodes := slices.DeleteFunc(slices.Clone(s.Tree.Nodes), func(n inventory.Node) bool { return n.Cluster != cluster })
	var access *talos.Access
	if talosconfig != "" {
		var err error
		if access, err = session.ReadTalosconfigFlag(ctx, talosconfig); err != nil {
			return nil, err
		}
	}
	r, err := session.Configured(health.OpenWith(cluster, nodes, configSource(s), access))
	if err == nil {
		statuscmd.RecallMachines(ctx, s.App, r)
	}
	return r, err
}
