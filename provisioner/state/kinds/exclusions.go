package kinds

import "cmp"

// MergeExclusions returns the hostlist of the nodes that a rollout skips. For a new rollout, --exclude replaces upgrade.exclude
// of the inventory. For one that continues it adds to it, because giving up one node must not bring another back (I16, I18).
func MergeExclusions(byFlag, byInventory string, continues bool) string {
	if continues && byFlag != "" && byInventory != "" {
		return byFlag + "," + byInventory
	}
	return cmp.Or(byFlag, byInventory)
}
