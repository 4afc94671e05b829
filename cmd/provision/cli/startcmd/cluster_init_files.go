package startcmd

import (
	"context"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
	"github.com/talos-provision/provision/provisioner/setup/layout"
)

// writeInputs writes what the machine configs are generated from. newKubernetes means that a flag has
// chosen the version of Kubernetes.
func writeInputs(ctx context.Context, s *session.Session, c *clusterAnswers, cluster machineconfig.Cluster, newKubernetes bool) (result initResult, err error) {
	if cluster, err = c.inputs.Complete(cluster); err != nil {
		return result, err
	}
	files, err := generate(s, cluster)
	if err != nil {
		return result, err
	}
	c.inputs.Describe(cluster.Endpoint, files.KubernetesVersion, newKubernetes)
	changes, err := c.inputs.Changes()
	if err != nil {
		return result, err
	}
	if err := checkChanges(s, changes); err != nil {
		return result, err
	}
	set := new(fileset.Set)
	written, err := c.inputs.Stage(ctx, set, cluster, files)
	if err != nil {
		return result, err
	}
	result = newInitResult(s.Config.Inventory, c.inputs.Configs, cluster, written)
	result.KubernetesVersion, result.Inventory = files.KubernetesVersion, c.inputs.References(result.defaults)
	if result.RecoveryCopy, err = c.inputs.KeepCopy(set, cluster, files); err != nil {
		return result, session.WithWriteStatus(err)
	}
	result.InventoryFiles, err = writeWithInventory(ctx, s, set, changes)
	return result, err
}

// writeWholeConfigs updates a cluster that has a file for each role.
func writeWholeConfigs(ctx context.Context, s *session.Session, c *clusterAnswers, cluster machineconfig.Cluster, configs *layout.Configs) (result initResult, err error) {
	changes, err := c.Changes(s.Config.Inventory, configs.Dir)
	if err != nil {
		return result, err
	}
	if err := checkChanges(s, changes); err != nil {
		return result, err
	}
	if cluster, err = configs.Complete(cluster, c.Runs()); err != nil {
		return result, err
	}
	files, err := generate(s, cluster)
	if err != nil {
		return result, err
	}
	set := new(fileset.Set)
	written, err := configs.StageUpdate(set, cluster, files)
	if err != nil {
		return result, err
	}
	result = newInitResult(s.Config.Inventory, configs, cluster, written)
	if result.RecoveryCopy, err = configs.KeepWholeCopies(set, s.Config.Inventory); err != nil {
		return result, session.WithWriteStatus(err)
	}
	result.InventoryFiles, err = writeWithInventory(ctx, s, set, changes)
	return result, err
}

// writeWithInventory writes a set together with changes of the inventory, and returns the names of the latter.
func writeWithInventory(ctx context.Context, s *session.Session, set *fileset.Set, changes []discovery.Change) (names []string, _ error) {
	for _, c := range changes {
		names = append(names, c.File)
	}
	set.AddInventory(s.Config.Inventory, changes)
	return names, session.WithWriteStatus(set.Write(ctx, s.Config.Inventory))
}

// checkChanges returns an error unless the changes leave a valid inventory.
func checkChanges(s *session.Session, changes []discovery.Change) error {
	findings, err := discovery.Check(s.Config.Inventory, changes)
	if err != nil {
		return err
	}
	if s.PrintFindings(findings); findings.HasErrors() {
		return session.UsageError("with these answers the inventory would have the errors above: nothing was written")
	}
	return nil
}
