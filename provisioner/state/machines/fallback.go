package machines

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// WithFallbacks adds the nodes that have installed an upgrade which was never confirmed.
func (k *Known) WithFallbacks(fallbacks []record.Fallback) *Known {
	k.fallbacks = fallbacks
	return k
}

func loadFallbacks(s *store.Store) (fallbacks []record.Fallback, err error) {
	err = s.UpgradeRecords("", func(raw []byte) error {
		if !bytes.Contains(raw, []byte(`"fallback":`)) { // nearly all, and decoding them would slow every plan
			return nil
		}
		var f record.Fallback
		if err := json.Unmarshal(raw, &f); err != nil {
			return err
		}
		fallbacks = append(fallbacks, f)
		return nil
	})
	return fallbacks, err
}

// fallbackAmong returns nil unless the machine still has the installation that was upgraded.
func (f Found) fallbackAmong(fallbacks []record.Fallback) *record.Fallback {
	i := slices.IndexFunc(fallbacks, func(other record.Fallback) bool { return other.Cluster == f.node.Cluster && other.Node == f.node.Name })
	if i < 0 || !f.InstalledInCluster() {
		return nil
	}
	fallback := fallbacks[i]
	fallback.Host = cmp.Or(fallback.Host, f.node.IP)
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
	return "its last upgrade was never confirmed: " + f.Fallback.Remedy(CheckBootOver(f.node) == nil)
}
