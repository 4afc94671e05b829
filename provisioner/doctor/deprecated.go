package doctor

import (
	"encoding/hex"
	"slices"

	"github.com/talos-provision/provision/bmc"
)

// withConfigs fills in the Config of each BMC that is described by the deprecated fields.
func withConfigs(all []BMC) []BMC {
	all = slices.Clone(all)
	for i, b := range all {
		if b.Config.Address == "" && b.Address != "" {
			all[i].Config = bmc.Config{
				Address: b.Address, Insecure: b.Insecure, LegacyTLS: b.LegacyTLS,
				CAFile: b.CAFile, Fingerprint: hex.EncodeToString(b.Fingerprint),
			}
		}
	}
	return all
}
