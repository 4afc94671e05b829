package operators

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	storagev1 "k8s.io/api/storage/v1"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// errNoData means that an operator is installed, but keeps no data on the nodes.
var errNoData = errors.New("it keeps no data on the nodes")

// uncheckedError says which setting keeps the state of an operator's data from being read.
type uncheckedError string

func (e uncheckedError) Error() string { return string(e) }

// ReadStorage asks each storage operator of the cluster about its data, unless one of the user's checks does that.
func ReadStorage(ctx context.Context, c Cluster, own maintenance.Checks) workloads.Storage {
	var found workloads.Storage
	groups, err := c.ListGroups(ctx)
	if err != nil {
		noteFailure(&found, "the storage", err)
		return found
	}

	// A message only has the first faults, and whoever accepts them must see each operator there.
	var further []workloads.Fault
	for _, o := range table {
		if o.readFaults == nil || !slices.Contains(groups, o.group) || o.isReplacedBy(own) {
			continue
		}

		faults, err := o.readFaults(ctx, c)
		if err != nil {
			noteFailure(&found, o.name, err)
			continue
		}

		found.Awaited = append(found.Awaited, o.name)
		if len(faults) > 0 {
			found.Faults = append(found.Faults, faults[0])
			further = append(further, faults[1:]...)
		}
	}

	found.Faults = append(found.Faults, further...)

	return found
}

// noteFailure only lets a rollout go on unchecked if no wait could change the error (I14).
func noteFailure(s *workloads.Storage, name string, err error) {
	isPermanent := errors.Is(err, workloads.ErrForbidden) || errors.As(err, new(uncheckedError))
	switch {
	case errors.Is(err, errNoData):
	case isPermanent:
		s.Unchecked = append(s.Unchecked, fmt.Sprintf("%s (%v)", name, err))
	default:
		s.Faults = append(s.Faults, workloads.Fault{Key: name, Missing: 1, Text: fmt.Sprintf("the state of %s is unknown: %v", name, err)})
	}
}

func (o operator) isReplacedBy(own maintenance.Checks) bool {
	return slices.ContainsFunc(own, func(c maintenance.Check) bool {
		readsItsObjects := strings.HasPrefix(c.Object.APIVersion, o.group+"/")

		return readsItsObjects || strings.EqualFold(c.Name, o.name)
	})
}

// statelessDrivers keep no copies of data on the nodes.
var statelessDrivers = []string{"nfs.csi.k8s.io", "smb.csi.k8s.io", "secrets-store.csi.k8s.io", "csi.cert-manager.io", "csi.spiffe.io"}

// FindUncheckedDrivers returns the CSI drivers on some nodes that belong to no operator of the cluster, and that no check is named after.
func FindUncheckedDrivers(ctx context.Context, c Cluster, own maintenance.Checks, nodes []string) ([]string, error) {
	registered, err := list[storagev1.CSINode](ctx, c, Query{Group: storagev1.GroupName, Kind: "CSINode"})
	if err != nil {
		return nil, err
	}

	var drivers []string
	for i := range registered {
		if !slices.Contains(nodes, registered[i].Name) {
			continue
		}
		for _, driver := range registered[i].Spec.Drivers {
			drivers = append(drivers, driver.Name)
		}
	}
	slices.Sort(drivers)

	groups, err := c.ListGroups(ctx)
	if err != nil {
		return nil, err
	}

	checked := slices.DeleteFunc(slices.Clone(table), func(o operator) bool {
		return !o.isReplacedBy(own) && !o.isInstalled(ctx, c, groups)
	})

	return slices.DeleteFunc(slices.Compact(drivers), func(driver string) bool { return isCovered(driver, checked, own) }), nil
}

// isInstalled is true after an error, which ReadStorage reports. A driver also runs without its operator, and CRDs outlast it.
func (o operator) isInstalled(ctx context.Context, c Cluster, groups []string) bool {
	if isKnown := slices.Contains(groups, o.group); !isKnown || o.installation == "" {
		return isKnown
	}

	found, err := list[struct{}](ctx, c, Query{Group: o.group, Kind: o.installation})

	return len(found) > 0 || err != nil
}

func isCovered(driver string, checked []operator, own maintenance.Checks) bool {
	endsName := func(suffix string) bool { return strings.HasSuffix(driver, suffix) }
	hasOperator := slices.ContainsFunc(checked, func(o operator) bool { return slices.ContainsFunc(o.drivers, endsName) })
	hasCheck := slices.ContainsFunc(own, func(c maintenance.Check) bool { return strings.Contains(driver, c.Name) })

	return hasOperator || hasCheck || slices.Contains(statelessDrivers, driver)
}
