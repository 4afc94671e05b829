package condition

import (
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
)

// RefuseRejected returns an error while a daemon rejects its newest inventory, because a job would follow an older one than its
// operator means (I26). A remote that is down has rejected nothing, and must not keep a cluster from its repair (I24).
func RefuseRejected(info api.InventoryInfo) error {
	found := rejectedInventory(Facts{Inventory: info})
	if len(found) == 0 {
		return nil
	}
	b := writeTexts(found[0])
	return &api.Error{Code: api.CodePlanChanged, Message: "refused, and nothing was touched: " + b.Message, Hint: advice.JoinHints(b.Step.Sentence(), joinSentences(b.Instead))}
}
