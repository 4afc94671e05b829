package dashboard

import (
	"net/http"

	"github.com/talos-provision/provision/provisioner/api"
)

type inventoryData struct {
	*api.InventoryInfo
	Viewer Viewer
}

func (s *site) inventory(now *snapshot, _ *http.Request, v Viewer) (page, error) {
	d := inventoryData{now.inventory, v}
	return page{title: "Inventory", section: "inventory", template: "inventory", data: d, parts: []part{{template: "inventory-state", data: d}}}, nil
}

func (s *site) collisions(now *snapshot, _ *http.Request, _ Viewer) (page, error) {
	return page{
		title: "Collisions", section: "collisions", template: "collisions", data: now.collisions,
		parts: []part{{template: "collision-list", data: now.collisions}},
	}, nil
}
