package api

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/state/store"
)

// timelineLength is how many events the detail of a node has.
const timelineLength = 200

// DetailOf returns what the state knows of a node. It returns ErrNotFound if that is nothing.
func DetailOf(s *store.Store, cluster, node string) (NodeDetail, error) {
	d := NodeDetail{Cluster: cluster, Node: node, Events: []Event{}}
	records, err := s.Status(cluster) // includes later changes by upgrades
	if err != nil {
		return d, err
	}
	if i := slices.IndexFunc(records, func(n store.Node) bool { return n.Cluster == cluster && n.Name == node }); i >= 0 {
		d.Record = &records[i]
	}
	boot, booted, err := s.Boot(cluster, node)
	if err != nil {
		return d, err
	}
	if booted {
		d.Boot = &boot
	}
	holds, err := s.Holds()
	if err != nil {
		return d, err
	}
	if i := slices.IndexFunc(holds, func(h store.Hold) bool { return h.Cluster == cluster && h.Node == node }); i >= 0 {
		d.Hold = &holds[i]
	}
	err = s.Timeline(cluster, node, timelineLength, func(seq uint64, e store.Event) {
		d.Events = append(d.Events, Event{Seq: seq, Event: e})
	})
	if err == nil && d.Record == nil && d.Boot == nil && d.Hold == nil && len(d.Events) == 0 {
		err = NotFound("nothing is known about %s/%s", cluster, node)
	}
	return d, err
}

// UpgradesOf returns the newest upgrade of each cluster in a state, by cluster.
func UpgradesOf(s *store.Store) ([]UpgradeInfo, error) {
	type runKey struct{ cluster, run string }
	nodes := map[runKey][]UpgradeNode{}
	clusters := map[string]bool{}
	err := s.UpgradeRecords("", func(raw []byte) error {
		var n struct {
			UpgradeNode
			Cluster string `json:"cluster"`
			Run     string `json:"run"`
		}
		if err := json.Unmarshal(raw, &n); err != nil {
			return err
		}
		clusters[n.Cluster] = true
		key := runKey{n.Cluster, n.Run}
		nodes[key] = append(nodes[key], n.UpgradeNode)
		return nil
	})
	if err != nil {
		return nil, err
	}
	infos := make([]UpgradeInfo, 0, len(clusters))
	for cluster := range clusters {
		var run struct {
			ID        string    `json:"run"`
			Software  string    `json:"software"`
			Target    string    `json:"target"`
			Started   time.Time `json:"started"`
			Finished  time.Time `json:"finished"`
			Stopped   string    `json:"stopped"`
			Withdrawn bool      `json:"withdrawn"`
		}
		if found, err := s.UpgradeRun(cluster, &run); err != nil {
			return nil, err
		} else if !found {
			continue
		}
		infos = append(infos, UpgradeInfo{
			ID: run.ID, Cluster: cluster, Software: run.Software, Target: run.Target, Started: run.Started, Finished: run.Finished, Stopped: run.Stopped, Withdrawn: run.Withdrawn,
			Nodes: nodes[runKey{cluster, run.ID}], // earlier runs may have left records of other nodes
		})
	}
	slices.SortFunc(infos, func(a, b UpgradeInfo) int { return cmp.Compare(a.Cluster, b.Cluster) })
	return infos, nil
}
