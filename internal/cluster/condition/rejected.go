package condition

import (
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/web"
)

// RefuseRejected returns an error while a daemon rejects its newest inventory, because a job would follow an older one than its
// operator means (I26). A remote that is down has rejected nothing, and must not keep a cluster from its repair (I24).
func RefuseRejected(info web.InventoryInfo) error {
	if info.Refused == nil || info.Refused.Reason == string(source.Unreachable) {
		return nil
	}
	b := rejectedInventory(Facts{Inventory: info})[0]
	return &web.Error{Code: web.CodePlanChanged, Message: "refused, and nothing was touched: " + b.Message, Hint: b.Hint + ": `" + b.Command + "`"}
}
