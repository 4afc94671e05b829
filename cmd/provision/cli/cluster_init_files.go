package cli

import (
	"context"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
	"github.com/talos-provision/provision/provisioner/setup/layout"
)

// writeInputs writes what the machine configs are generated from. newKubernetes means that a flag has
// chosen the version of Kubernetes.
func (s *session) writeInputs(ctx context.Context, c *clusterAnswers, cluster machineconfig.Cluster, newKubernetes bool) (result initResult, err error) {
	if cluster, err = c.inputs.Complete(cluster); err != nil {
		return result, err
	}
	files, err := s.generate(cluster)
	if err != nil {
		return result, err
	}
	c.inputs.Describe(cluster.Endpoint, files.KubernetesVersion, newKubernetes)
	changes, err := s.checkedChanges(c.inputs.Changes())
	if err != nil {
		return result, err
	}
	set := new(fileset.Set)
	written, err := c.inputs.Stage(ctx, set, cluster, files)
	if err != nil {
		return result, err
	}
	result = newInitResult(s.config.Inventory, c.inputs.Configs, cluster, written)
	result.KubernetesVersion, result.Inventory = files.KubernetesVersion, c.inputs.References(result.defaults)
	if result.RecoveryCopy, err = c.inputs.KeepCopy(set, cluster, files); err != nil {
		return result, withWriteStatus(err)
	}
	result.InventoryFiles, err = s.writeWithInventory(ctx, set, changes)
	return result, err
}

// writeWholeConfigs updates a cluster that has a file for each role.
func (s *session) writeWholeConfigs(ctx context.Context, c *clusterAnswers, cluster machineconfig.Cluster, configs *layout.Configs) (result initResult, err error) {
	changes, err := s.checkedChanges(c.Changes(s.config.Inventory, configs.Dir))
	if err != nil {
		return result, err
	}
	if cluster, err = configs.Complete(cluster, c.Runs()); err != nil {
		return result, err
	}
	files, err := s.generate(cluster)
	if err != nil {
		return result, err
	}
	set := new(fileset.Set)
	written, err := configs.StageUpdate(set, cluster, files)
	if err != nil {
		return result, err
	}
	result = newInitResult(s.config.Inventory, configs, cluster, written)
	if result.RecoveryCopy, err = configs.KeepWholeCopies(set, s.config.Inventory); err != nil {
		return result, withWriteStatus(err)
	}
	result.InventoryFiles, err = s.writeWithInventory(ctx, set, changes)
	return result, err
}

// writeWithInventory writes a set together with changes of the inventory, and returns the names of the latter.
func (s *session) writeWithInventory(ctx context.Context, set *fileset.Set, changes []discovery.Change) (names []string, _ error) {
	for _, c := range changes {
		names = append(names, c.File)
	}
	set.AddInventory(s.config.Inventory, changes)
	return names, withWriteStatus(set.Write(ctx, s.config.Inventory))
}

// checkedChanges returns the changes if they leave a valid inventory.
func (s *session) checkedChanges(changes []discovery.Change, err error) ([]discovery.Change, error) {
	if err != nil {
		return nil, err
	}
	findings, err := discovery.Check(s.config.Inventory, changes)
	if err != nil {
		return nil, err
	}
	if s.printFindings(findings); findings.HasErrors() {
		return nil, usageError("with these answers the inventory would have the errors above: nothing was written")
	}
	return changes, nil
}
