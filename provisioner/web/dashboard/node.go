package dashboard

import (
	"net/http"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/web"
)

// nodeData is the data of the page of a node.
type nodeData struct {
	web.NodeDetail
	Row      nodeRow
	Facts    []factRow
	Evidence []evidence
	Events   []web.Event // the newest first
	Viewer   Viewer
}

func (s *site) node(r *http.Request, v Viewer) (page, error) {
	cluster, node := r.PathValue("cluster"), r.PathValue("node")
	detail, err := s.opts.Control.Detail(r.Context(), cluster, node)
	if err != nil {
		return page{}, err
	}
	d := nodeData{
		NodeDetail: detail, Facts: factRows(detail), Evidence: evidenceOf(detail), Events: slices.Clone(detail.Events), Viewer: v,
		Row: nodeRow{Cluster: cluster, Node: node, Record: detail.Record, Inventory: detail.Inventory, Hold: detail.Hold, Frozen: detail.Conflict != ""},
	}
	slices.Reverse(d.Events)
	return page{
		title: node, section: "fleet", template: "node", data: d, cluster: cluster, node: node, slow: true,
		parts: []part{
			{template: "node-state", data: d}, {template: "node-says", data: d.Row, every: announceEvery},
			{template: "node-facts", data: d}, {template: "node-hardware", data: d}, {template: "node-events", data: d}, {template: "node-boot", data: d},
		},
	}, nil
}

// kernelLog is a page of its own without updates, because each time the daemon has to ask the node.
func (s *site) kernelLog(r *http.Request, _ Viewer) (page, error) {
	cluster, node := r.PathValue("cluster"), r.PathValue("node")
	lines, err := s.opts.Control.KernelLog(r.Context(), cluster, node)
	if err != nil {
		return page{}, err
	}
	return page{
		title: "Kernel log of " + node, section: "fleet", template: "kernel-log",
		data: struct{ Cluster, Node, Text string }{cluster, node, strings.Join(lines, "\n")},
	}, nil
}
