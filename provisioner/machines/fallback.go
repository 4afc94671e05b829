package machines

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/store"
)

// loadFallbacks returns those of a state by cluster/name.
func loadFallbacks(s *store.Store) (map[string]record.Fallback, error) {
	fallbacks := map[string]record.Fallback{}
	err := s.UpgradeRecords("", func(raw []byte) error {
		if !bytes.Contains(raw, []byte(`"fallback":`)) { // nearly all, and decoding them would slow every plan
			return nil
		}
		var f record.Fallback
		if err := json.Unmarshal(raw, &f); err != nil {
			return err
		}
		fallbacks[f.Cluster+"/"+f.Node] = f
		return nil
	})
	return fallbacks, err
}

// fallbackAmong returns nil unless the machine still has the installation that was upgraded.
func (f Found) fallbackAmong(fallbacks map[string]record.Fallback) *record.Fallback {
	fallback, found := fallbacks[f.node.ID()]
	if !found || !f.InstalledInCluster() {
		return nil
	}
	if f.ConfiguredBy > lifecycle.NewRunID(fallback.Since.Add(time.Second)) { // the ID of a job begins with its time in seconds
		return nil
	}
	return &fallback
}

// FallbackRemedy says how a machine that does not run its config gets its previous Talos back, or returns "".
func (f Found) FallbackRemedy() string {
	if f.Fallback == nil || f.Hold != nil {
		return ""
	}
	return "its last upgrade was never confirmed: " + f.Fallback.Remedy(f.node.BMC.Address != "")
}
