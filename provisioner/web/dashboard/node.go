package dashboard

import (
	"net/http"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/api"
)

// nodeData is the data of the page of a node.
type nodeData struct {
	api.NodeDetail
	Row      nodeRow
	Facts    []factRow
	Evidence []evidence
	Events   []api.Event // the newest first
	Drift    drift
	Viewer   Viewer
	// Console opens the console of the machine, and Command is what to do about the node's state. Each may be empty.
	Console, Command string
	// Diagnosis says why its machine does not work. It is nil if the cluster's condition has no such cause.
	Diagnosis *section
	// Kinds has the kinds of jobs, by their IDs.
	Kinds map[string]string
}

func (s *site) node(r *http.Request, v Viewer) (page, error) {
	cluster, node := r.PathValue("cluster"), r.PathValue("node")
	detail, err := s.opts.Control.Detail(r.Context(), cluster, node)
	if err != nil {
		return page{}, err
	}
	now, err := s.snapshots.get(r.Context())
	if err != nil {
		return page{}, err
	}
	d := nodeData{
		Drift:      driftOf(now, cluster, node),
		NodeDetail: detail, Evidence: evidenceOf(detail), Events: slices.Clone(detail.Events), Viewer: v,
		Row: nodeRow{Cluster: cluster, Node: node, Record: detail.Record, Inventory: detail.Inventory, Hold: detail.Hold, Frozen: detail.Conflict != ""},
	}
	slices.Reverse(d.Events)
	d.Kinds, d.Row.jobKind = now.kinds, now.kinds[d.Row.record().Run]
	if known := now.node(cluster, node); known != nil {
		d.Row.machine, d.Row.Rollout, d.Row.Health, d.Row.Sync = known.machine, known.Rollout, known.Health, known.Sync
	}
	d.Record = now.reviseHint(d.Record, d.Row.Health)
	d.Row.Record = d.Record
	d.Facts = factRows(withTalosVersion(detail, d.Row.talos.Value))
	d.addCommands(now, s.opts.Flags)
	return page{
		title: node, section: "fleet", template: "node", data: d, cluster: cluster, node: node, slow: true,
		parts: []part{
			{template: "node-health", data: d}, {template: "node-state", data: d}, {template: "node-says", data: d.Row, every: announceEvery}, {template: "drift", data: d.Drift},
			{template: "node-facts", data: d}, {template: "node-hardware", data: d}, {template: "node-events", data: d}, {template: "node-boot", data: d},
		},
	}, nil
}

// withTalosVersion replaces the version in the record, which a rollout only updates at its end.
func withTalosVersion(d api.NodeDetail, version string) api.NodeDetail {
	if d.Record != nil && version != "" {
		d.Record = new(*d.Record)
		d.Record.TalosVersion = version
	}
	return d
}

func (d *nodeData) addCommands(now *snapshot, c commands) {
	if d.Row.listed().BMC != "" {
		d.Console = c.console(d.Cluster, d.Node)
	}
	whole := now.condition(d.Cluster, c)
	isCause := func(s section) bool { return s.Cause.IsOfMachines() && slices.Contains(s.Nodes, d.Node) }
	if i := slices.IndexFunc(whole.Sections, isCause); i >= 0 {
		d.Diagnosis = &whole.Sections[i]
	} else if u := d.Row.Rollout; u != nil && u.IsStopped() && len(whole.Sections) > 0 {
		d.Command = c.formatStep(whole.Sections[0].Step, whole.Commit != "")
	} else if places := d.Row.stateNeed(now).withCommands(now, c).Places; len(places) > 0 {
		d.Command = places[0].Command
	}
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

// hardware is a page of its own without updates, because a BMC takes long to show all this.
func (s *site) hardware(r *http.Request, _ Viewer) (page, error) {
	cluster, node := r.PathValue("cluster"), r.PathValue("node")
	parts, err := s.opts.Control.Hardware(r.Context(), cluster, node)
	if err != nil {
		return page{}, err
	}
	return page{
		title: "Hardware of " + node, section: "fleet", template: "bmc-hardware",
		data: struct {
			Cluster, Node string
			Tables        []api.Table
		}{cluster, node, api.PartsTables(parts)},
	}, nil
}
