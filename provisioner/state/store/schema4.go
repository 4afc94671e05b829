package store

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// conversion turns the facts that schemas 3 and 4 kept in marks into typed records. Its result only depends on what it reads,
// so two controllers may migrate at once, and a reader sees the IDs that a migration will store.
type conversion struct {
	changes     changes
	clusters    map[string]*record.Cluster // by name
	suspensions []Suspension
	// seeds make an ID differ from that of a cluster with the same name in another state.
	seeds map[string][]string
}

// factMarks has a converter for each prefix of a mark's name. It gets the rest of the name, and the value, which is not empty.
var factMarks = map[string]func(c *conversion, rest, text string) error{
	"suspension: ": func(c *conversion, _, text string) error {
		c.suspensions = append(c.suspensions, Suspension{})
		return json.Unmarshal([]byte(text), &c.suspensions[len(c.suspensions)-1])
	},
	"reboots: ":        func(c *conversion, machine, text string) error { return c.move(bucketReboots, machine, text) },
	"config pending: ": func(c *conversion, installation, text string) error { return c.move(bucketPending, installation, text) },
	"installer at ": func(c *conversion, host, text string) error {
		bootID, image, _ := strings.Cut(text, " ")
		return c.put(bucketInstallOrders, host, record.InstallOrder{Host: host, BootID: bootID, Image: image})
	},
	"bootstrap steps: ": func(c *conversion, name, text string) error {
		var old struct {
			record.Bootstrap
			CA string `json:"id"`
		}
		err := json.Unmarshal([]byte(text), &old)
		c.cluster(name).Bootstrap, c.cluster(name).Identity.CA = old.Bootstrap, old.CA
		return err
	},
	"restore of ": func(c *conversion, name, text string) error {
		return json.Unmarshal([]byte(text), &c.cluster(name).Restore)
	},
	"removal in ": func(c *conversion, name, text string) error {
		return json.Unmarshal([]byte(text), &c.cluster(name).Removal)
	},
	"upgrade asked in site ": func(c *conversion, rest, text string) error {
		site, name, _ := strings.Cut(rest, ": ")
		if json.Valid([]byte(text)) { // no daemon would have continued it
			c.cluster(name).SetRequested(site, json.RawMessage(text))
		}
		return nil
	},
	"config undone: ": func(c *conversion, rest, digest string) error {
		name, node, _ := strings.Cut(rest, "/")
		c.cluster(name).SetRolledBack(node, digest)
		return nil
	},
	"cordon in ": func(c *conversion, rest, node string) error {
		name, rest, _ := strings.Cut(rest, "/")
		at := strings.LastIndex(rest, "/")
		cluster := c.cluster(name)
		cluster.Cordons = append(cluster.Cordons, record.Cordon{Site: rest[:max(at, 0)], Object: rest[at+1:], Node: node})
		return nil
	},
}

// convertMarks returns the changes that take a state from schema 4 to 5.
func convertMarks(tx reader) (changes, error) {
	c := &conversion{changes: changes{}, clusters: map[string]*record.Cluster{}, seeds: map[string][]string{}}
	err := tx.walk(bucketMarks, nil, nil, func(key, raw []byte) error {
		for prefix, convert := range factMarks {
			rest, found := strings.CutPrefix(string(key), prefix)
			if !found {
				continue
			}
			var text string
			err := json.Unmarshal(raw, &text)
			if err == nil && text != "" {
				err = convert(c, rest, text)
			}
			if err != nil {
				return fmt.Errorf("%w: the mark %q cannot be read: %w", ErrDamaged, key, err)
			}
			c.changes.set(bucketMarks, string(key), nil)
		}
		return nil
	})
	if err = errors.Join(err, c.addMachines(tx), c.addStaleMembers(tx), c.addEtcd(tx), c.approveBootstraps(tx)); err != nil {
		return nil, err
	}
	return c.changes, c.assignIDs()
}

// assignIDs stores the clusters, and the suspensions that refer to them.
func (c *conversion) assignIDs() (err error) {
	for name, cluster := range c.clusters {
		if r := cluster.Restore; r != nil && len(r.Wiped) == 0 && r.First == "" { // schema 5 stores none before its first wipe
			cluster.DiscardRestore()
		}
		cluster.ID = record.Fingerprint(append(c.seeds[name], name, cluster.Bootstrap.Run)...)
		err = errors.Join(err, c.put(bucketClusters, cluster.ID, cluster))
	}
	for _, s := range c.suspensions {
		if cluster := c.clusters[s.Cluster]; cluster != nil {
			s.ClusterID = cluster.ID
		}
		err = errors.Join(err, c.put(bucketSuspensions, s.ID, s))
	}
	return err
}

func (c *conversion) cluster(name string) *record.Cluster {
	if c.clusters[name] == nil {
		c.clusters[name] = &record.Cluster{Name: name}
	}
	return c.clusters[name]
}

func (c *conversion) move(bucket, key, text string) error {
	return c.put(bucket, key, json.RawMessage(text))
}

func (c *conversion) put(bucket, key string, value any) error {
	raw, err := json.Marshal(value)
	c.changes.set(bucket, key, raw)
	return err
}

// visitAll leaves out the values that cannot be decoded. They stay as they are, and Check reports them.
func visitAll[T any](tx reader, bucket string, visit func(key string, value T)) error {
	return tx.walk(bucket, nil, nil, func(key, raw []byte) error {
		var value T
		if json.Unmarshal(raw, &value) == nil {
			visit(string(key), value)
		}
		return nil
	})
}

// addMachines derives the machines from the nodes if schema 3 is only read, as Store.Machines does.
func (c *conversion) addMachines(tx reader) error {
	var machines []Machine
	err := visitAll(tx, bucketMachines, func(_ string, m Machine) { machines = append(machines, m) })
	if err == nil && len(machines) == 0 {
		err = visitAll(tx, bucketNodes, func(_ string, n Node) {
			if n.Machine == "" {
				machines = append(machines, machineOf(n))
			}
		})
	}
	slices.SortFunc(machines, func(a, b Machine) int { return cmp.Compare(a.ID, b.ID) })
	for _, m := range machines {
		if m.IdentifiesCluster() && m.ConfiguredBy != "" {
			c.cluster(m.Cluster).Machines = append(c.cluster(m.Cluster).Machines, m.ID)
			c.seeds[m.Cluster] = append(c.seeds[m.Cluster], m.ID, m.ConfiguredBy)
		}
	}
	return err
}

// staleHold matches the reason of the hold that a restore set on an absent control plane.
var staleHold = regexp.MustCompile(`^it may have etcd data from before the restore (\S+): keep it off`)

func (c *conversion) addStaleMembers(tx reader) error {
	return visitAll(tx, bucketHolds, func(key string, h Hold) {
		if match := staleHold.FindStringSubmatch(h.Reason); match != nil {
			cluster := c.cluster(h.Cluster)
			cluster.Stale = append(cluster.Stale, record.StaleMember{Machine: h.MachineID(), Node: h.Node, BMC: h.BMC, Restore: match[1], Since: h.Since})
			c.changes.set(bucketHolds, key, nil)
		}
	})
}

// addEtcd finds the clusters that have had an etcd. The older schemas do not say since when.
func (c *conversion) addEtcd(tx reader) error {
	unknownTime := time.Unix(0, 0).UTC()
	unfinished := map[string]bool{}
	err := errors.Join(
		visitAll(tx, bucketRuns, func(_ string, r Run) { unfinished[r.ID] = r.Finished.IsZero() }),
		visitAll(tx, bucketUpgradeRuns, func(name string, _ json.RawMessage) { c.cluster(name).EtcdSince = unknownTime }),
		visitAll(tx, bucketNodes, func(_ string, n Node) {
			if n.State == "Ready" {
				c.cluster(n.Cluster).EtcdSince = unknownTime
			}
		}),
	)
	for _, cluster := range c.clusters {
		steps := cluster.Bootstrap // its Run was stored before the order to bootstrap
		if cluster.Restore != nil || len(cluster.Stale) > 0 || len(steps.Steps) > 0 || steps.Run != "" && !unfinished[steps.Run] {
			cluster.EtcdSince = unknownTime
		}
	}
	return err
}

// approveBootstraps lets an unfinished reinstallation with --accept-data-loss go on, which included the bootstrap.
func (c *conversion) approveBootstraps(tx reader) (failures error) {
	err := visitAll(tx, bucketRuns, func(key string, r Run) {
		cluster := c.clusters[r.Cluster]
		if cluster != nil && r.Finished.IsZero() && r.AcceptDataLoss && r.Approved != nil && cluster.Restore == nil && cluster.Bootstrap.Run != r.ID {
			r.Approved.Etcd = &approval.EtcdBootstrap{Replaces: cluster.EtcdSince, DataLoss: true}
			failures = errors.Join(failures, c.put(bucketRuns, key, r))
		}
	})
	return errors.Join(err, failures)
}
