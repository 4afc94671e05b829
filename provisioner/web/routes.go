package web

import (
	"net/http"
	"reflect"
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
)

// route is one call of the API: who may use it, what it does, and its description in the OpenAPI
// document.
type route struct {
	method, path string
	role         role // the least that a caller needs
	handler

	// id, summary and result are the operationId, the summary and the description of the answer in
	// the OpenAPI document.
	id, summary, result string
	query               []parameter
	// unhealthy describes the answer 503 of a health check.
	unhealthy string
	// status is that of a successful answer. 0 means 200, or 204 if there is no answer.
	status int
	// slow calls ask every BMC, and have PlanTimeout.
	slow bool
	// endless calls have no timeout, but their reader must keep reading.
	endless bool
}

// routes returns the whole API, by subject.
func routes() []route {
	return slices.Concat(daemonRoutes(), nodeRoutes(), jobRoutes(), runRoutes(), upgradeRoutes(), wipeRoutes(), suspensionRoutes(), backupRoutes())
}

func daemonRoutes() []route {
	return []route{{
		method: "GET", path: "/healthz", role: roleNone, handler: health(func(c api.Check) bool { return c.OK || !c.Vital }),
		id: "alive", summary: "Liveness: whether the process is healthy or should be restarted. Without credentials, the response omits the checks.",
		result: "The process is healthy.", unhealthy: "The process should be restarted.",
	}, {
		method: "GET", path: "/readyz", role: roleNone, handler: health(func(c api.Check) bool { return c.OK }),
		id: "ready", summary: "Readiness: whether the daemon can start jobs.", result: "Ready.", unhealthy: "Not ready.",
	}, {
		method: "GET", path: api.Prefix + "/openapi.json", role: roleRead, handler: writes((*Server).openAPI, media{api.JSONType: {"type": "object"}}),
		id: "openapi", summary: "This document.", result: "The document.",
	}, {
		method: "POST", path: api.Prefix + "/logins", role: roleAdmin, handler: accepts((*Server).newLogin), status: http.StatusCreated,
		id: "login", summary: "Create a link that signs one browser in to the dashboard. It is single-use and expires after a minute. A dashboard session cannot request one.",
		result: "The link. It is a secret until it has been used.",
	}, {
		method: "POST", path: api.Prefix + "/inventory/fetch", role: roleAdmin, handler: reads(api.Controller.FetchInventory), slow: true,
		id: "fetchInventory", summary: "Read the inventory's branch or directory now, and wait until that is done.", result: "The inventory in use afterwards.",
	}, {
		method: "POST", path: api.Prefix + "/reload", role: roleAdmin, handler: does((*Server).reload),
		id: "reload", summary: "Reload tokens, certificates and the inventory.", result: "The reload is done or in progress.",
	}, {
		method: "GET", path: api.Prefix + "/backup", role: roleAdmin,
		endless: true, handler: writes((*Server).backup, media{"application/octet-stream": {"type": "string", "format": "binary"}}),
		id: "backup", summary: "A consistent copy of the state. Requires the admin role. If the copy fails, the connection is aborted.",
		result: "The copy.",
	}}
}

func nodeRoutes() []route {
	ofCluster := []parameter{queryParameter("cluster", "string", "Only the nodes of this cluster.")}
	return []route{{
		method: "GET", path: api.Prefix + "/nodes", role: roleRead, handler: readsCluster(api.Controller.Nodes), query: ofCluster,
		id: "nodes", summary: "The last known state of every node.", result: "The nodes by cluster and name.",
	}, {
		method: "GET", path: api.Prefix + "/statuses", role: roleRead, handler: readsCluster(api.Controller.Statuses), query: ofCluster,
		id: "statuses", summary: "The current health and sync status of every node of the inventory. A stale result is Unknown.", result: "The statuses.",
	}, {
		method: "GET", path: api.Prefix + "/cluster-health", role: roleRead, handler: readsCluster(api.Controller.ClusterHealths),
		query: []parameter{queryParameter("cluster", "string", "Only this cluster.")},
		id:    "clusterHealth", summary: "The verdict on every cluster that has members, with its findings, the size of etcd and the expiry of its certificates. A stale verdict is Unknown.",
		result: "The verdicts by cluster. There are none on standby, with probes disabled, or before the first probe.",
	}, {
		method: "GET", path: api.Prefix + "/nodes/{cluster}/{node}", role: roleRead, handler: returns((*Server).detail),
		id: "detail", summary: "Everything known about one node, from the inventory, its BMC, its firmware and Talos.", result: "The node.",
	}, {
		method: "GET", path: api.Prefix + "/nodes/{cluster}/{node}/kernel-log", role: roleRead, handler: returns((*Server).kernelLog),
		id: "kernelLog", summary: "The last 100 lines of a node's kernel log. The daemon queries the node and redacts possible secrets.",
		result: "The lines, newest last.",
	}, {
		method: "GET", path: api.Prefix + "/nodes/{cluster}/{node}/hardware", role: roleRead, slow: true, handler: returns((*Server).hardware),
		id: "hardware", summary: "Model, firmware versions, memory, disks and NICs of a node. The daemon queries its BMC, with a timeout of one minute.",
		result: "The hardware that the BMC reported.",
	}, {
		method: "GET", path: api.Prefix + "/holds", role: roleRead, handler: reads(api.Controller.Holds),
		id: "holds", summary: "The nodes on hold.", result: "The holds.",
	}, {
		method: "GET", path: api.Prefix + "/machines", role: roleRead, handler: reads(api.Controller.StoredMachines),
		id: "machines", summary: "The machines that the state knows, whatever their names in the inventory are.", result: "The machines.",
	}, {
		method: "GET", path: api.Prefix + "/outlets", role: roleRead, handler: reads(api.Controller.Outlets),
		id: "outlets", summary: "The outlets of power drivers that have been shown to feed a machine, or that a job has just switched on.", result: "The outlets.",
	}, {
		method: "POST", path: api.Prefix + "/nodes/{cluster}/{node}/hold", role: roleAdmin, handler: accepts((*Server).hold),
		id: "hold", summary: "Put a node on hold.", result: "The stored hold.",
	}, {
		method: "POST", path: api.Prefix + "/nodes/{cluster}/{node}/release", role: roleAdmin, handler: does((*Server).release),
		id: "release", summary: "Release a hold.", result: "The hold was released.",
	}, {
		method: "GET", path: api.Prefix + "/inventory", role: roleRead, handler: reads(api.Controller.Inventory),
		id: "inventory", summary: "The generation of the inventory in use, and a newer one if it was refused.", result: "The inventory.",
	}, {
		method: "GET", path: api.Prefix + "/inventory/nodes", role: roleRead, handler: readsCluster(api.Controller.Fleet), query: ofCluster,
		id: "fleet", summary: "The nodes of the inventory in use.", result: "The nodes.",
	}, {
		method: "GET", path: api.Prefix + "/collisions", role: roleRead, handler: reads(api.Controller.Collisions),
		id: "collisions", summary: "The values that several nodes share. The strongest key comes first.", result: "The values.",
	}, {
		method: "GET", path: api.Prefix + "/unknown", role: roleRead, handler: reads(api.Controller.Unknown),
		id: "unknown", summary: "The machines that requested a boot script and belong to no node of the inventory.", result: "The machines.",
	}}
}

func jobRoutes() []route {
	return []route{{
		method: "GET", path: api.Prefix + "/jobs", role: roleRead, handler: readsCluster(api.Controller.Jobs),
		id: "jobs", query: []parameter{queryParameter("cluster", "string", "Only those of this cluster.")},
		summary: "The last 50 jobs of each cluster: installations, rollouts, removals, wipes and restores.", result: "The jobs, newest first.",
	}, {
		method: "POST", path: api.Prefix + "/jobs/{id}/stop", role: roleAdmin, handler: does((*Server).stopJob),
		id: "stopJob", summary: "Stop an active job at a point where it can be continued, and suspend its cluster.", result: "The job has ended.",
	}}
}

func runRoutes() []route {
	return []route{{
		method: "GET", path: api.Prefix + "/plans", role: roleRead, handler: reads(api.Controller.Planning),
		id: "planning", summary: "The plans being computed, and their progress.", result: "The plans.",
	}, {
		method: "POST", path: api.Prefix + "/plans", role: roleAdmin, handler: accepts((*Server).plan), slow: true,
		id: "plan", summary: "Show what a job would do to each node, and why. This touches nothing.", result: "The plan and its digest.",
	}, {
		method: "GET", path: api.Prefix + "/runs", role: roleRead, handler: returns((*Server).runs),
		id: "runs", summary: "All known installations, newest first.", result: "The installations.",
	}, {
		method: "POST", path: api.Prefix + "/runs", role: roleAdmin, handler: accepts((*Server).start), status: http.StatusAccepted, slow: true,
		id: "start", summary: "Start the installation of a confirmed plan. digest is required. 409 means that the plan has changed, and contains the new plan, or that another job has the nodes.",
		result: "The job has started. It continues in the background.",
	}, {
		method: "GET", path: api.Prefix + "/runs/{id}", role: roleRead, handler: returns((*Server).run),
		id: "run", summary: "One installation.", result: "The installation.",
	}, {
		method: "POST", path: api.Prefix + "/runs/{cluster}/stop", role: roleAdmin, handler: does((*Server).stop),
		id: "stop", summary: "Stop the jobs of a cluster at a point where they can be continued, and suspend it. 404 means that none was active; the cluster is still suspended, unless it has a rollout to stop.", result: "The jobs are stopping.",
	}, {
		method: "GET", path: api.Prefix + "/history", role: roleRead, handler: readsCluster(api.Controller.History),
		id: "history", query: []parameter{queryParameter("cluster", "string", "Only those of this cluster.")},
		summary: "The last 50 jobs of each cluster.", result: "The jobs, newest first.",
	}, {
		method: "GET", path: api.Prefix + "/events", role: roleRead, endless: true,
		handler: writes((*Server).events, media{
			api.LinesType: {"oneOf": []schema{schemaOf(reflect.TypeFor[api.Event]()), schemaOf(reflect.TypeFor[api.StreamEnd]())}},
			sseType:       {"type": "string"},
		}),
		query: []parameter{
			{
				Name: "after", In: "query", Schema: schema{"type": "integer", "minimum": 0},
				Description: "Send the events after this number. 0 starts with the oldest. The Last-Event-ID header overrides this parameter.",
			},
			queryParameter("follow", "boolean", "Keep streaming new events."),
			queryParameter("cluster", "string", "Only the events of this cluster."),
			queryParameter("run", "string", "Only the events of this job."),
		},
		id: "events", summary: "The events of all nodes in order, as JSON lines or as server-sent events. The last line says why the stream ended. " +
			"If there is none, the connection was lost. Use after to resume the stream.",
		result: "The events. An empty line or a comment is a keepalive.",
	}}
}

func upgradeRoutes() []route {
	return []route{{
		method: "GET", path: api.Prefix + "/upgrades", role: roleRead, handler: returns((*Server).upgrades),
		id: "upgrades", summary: "The latest rollout of every cluster.", result: "The rollouts by cluster.",
	}, {
		method: "POST", path: api.Prefix + "/upgrades/plans", role: roleAdmin, handler: accepts((*Server).planUpgrade), slow: true,
		id: "planUpgrade", summary: "Show what a rollout (upgrade, config change or reboot) would do to each node, and all problems. This changes nothing.", result: "The plan and its digest.",
	}, {
		method: "POST", path: api.Prefix + "/upgrades", role: roleAdmin, handler: accepts((*Server).startUpgrade), status: http.StatusAccepted, slow: true,
		id: "startUpgrade", summary: "Start the rollout of a confirmed plan.", result: "The rollout has started.",
	}, {
		method: "POST", path: api.Prefix + "/upgrades/{cluster}/stop", role: roleAdmin, handler: does((*Server).stopUpgrade),
		id: "stopUpgrade", summary: "Stop the rollout of a cluster at a point where it can be continued, and suspend the cluster, even if the response is 404.", result: "The rollout has stopped.",
	}, {
		method: "POST", path: api.Prefix + "/upgrades/{cluster}/abandon", role: roleAdmin, handler: returns((*Server).abandonUpgrade),
		id: "abandonUpgrade", summary: "Abandon an unfinished rollout, and suspend the cluster. Cordoned nodes stay cordoned.", result: "The rollout in its last state.",
		query: []parameter{queryParameter("kind", "string", "Refuse unless it is of this kind: talos, kubernetes, config or reboot.")},
	}, {
		method: "GET", path: api.Prefix + "/comparisons", role: roleRead, handler: reads(api.Controller.Comparisons),
		id: "comparisons", summary: "The drift of each cluster from the inventory at the daemon's last comparison.", result: "The differences by cluster.",
	}, {
		method: "POST", path: api.Prefix + "/comparisons/{cluster}", role: roleAdmin, handler: returns((*Server).compare), slow: true,
		id: "compare", summary: "Compare what the nodes of a cluster run with the inventory. This changes nothing.", result: "The differences.",
		query: []parameter{
			queryParameter("nodes", "string",
				"Only the nodes of this host list. The result of a selection does not become the last comparison."),
			queryParameter("selector", "string", "Only the nodes whose labels match this expression."),
			queryParameter("exclude", "string", "Not the nodes of this host list."),
		},
	}, {
		// The role is read, because everybody who can push a branch can read the token of a merge request's pipeline.
		method: "GET", path: api.Prefix + "/clusters/{cluster}/commit-plan", role: roleRead, handler: returns((*Server).planCommit), slow: true,
		query: []parameter{queryParameter("commit", "string", "The full hash of the head of a branch of the daemon's remote.")},
		id:    "planCommit", summary: "Show what an unmerged commit would change in a cluster. It needs serve.git.planCommits, and changes nothing.",
		result: "The plan, without any value of a machine config.",
	}, {
		method: "GET", path: api.Prefix + "/pending-keys", role: roleRead, handler: reads(api.Controller.PendingKeys),
		id: "pendingKeys", summary: "The config keys that rollouts have sent and that need the manifests, an upgrade or a reinstallation. A comparison says which are still pending.",
		result: "The keys by installation, without values.",
	}, {
		method: "GET", path: api.Prefix + "/removals", role: roleRead, handler: reads(api.Controller.Removals),
		id: "removals", summary: "The latest node removal that this daemon started in each cluster.", result: "The removals by cluster.",
	}, {
		method: "POST", path: api.Prefix + "/removals/plans", role: roleAdmin, handler: accepts((*Server).planRemoval), slow: true,
		id: "planRemoval", summary: "Show what the removal of a node would do, and all problems. This changes nothing.", result: "The plan.",
	}, {
		method: "POST", path: api.Prefix + "/removals", role: roleAdmin, handler: accepts((*Server).startRemoval), status: http.StatusAccepted, slow: true,
		id: "startRemoval", summary: "Start removing a node from its cluster: drain it, remove it from etcd, wipe it and power it off.",
		result: "The removal has started.",
	}, {
		method: "GET", path: api.Prefix + "/restores", role: roleRead, handler: reads(api.Controller.Restores),
		id: "restores", summary: "The latest etcd restore that this daemon started in each cluster.", result: "The restores by cluster.",
	}, {
		method: "GET", path: api.Prefix + "/restores/pending", role: roleRead, handler: reads(api.Controller.PendingRestores),
		id: "pendingRestores", summary: "The unfinished etcd restores, and the machines with etcd data from before a restore.", result: "Both lists.",
	}, {
		method: "POST", path: api.Prefix + "/restores/plans", role: roleAdmin, handler: plans(api.Controller.PlanRestore), slow: true,
		id: "planRestore", summary: "Verify a snapshot, and show what an etcd restore would do. This changes nothing.", result: "The plan.",
	}, {
		method: "POST", path: api.Prefix + "/restores", role: roleAdmin, handler: accepts((*Server).startRestore), status: http.StatusAccepted, slow: true,
		id: "startRestore", summary: "Start or continue an etcd restore, which wipes its data on all control planes, and suspend the cluster.", result: "The restore has started.",
	}, {
		method: "POST", path: api.Prefix + "/restores/{cluster}/abandon", role: roleAdmin, handler: onCluster(api.Controller.AbandonRestore),
		id: "abandonRestore", summary: "Abandon an unfinished restore. No node is touched.", result: "The restore.",
	}}
}

func suspensionRoutes() []route {
	return []route{{
		method: "GET", path: api.Prefix + "/suspensions", role: roleRead, handler: reads(api.Controller.Suspensions),
		id: "suspensions", summary: "Why automatic work on clusters is suspended.", result: "The suspensions by cluster, oldest first.",
	}, {
		method: "POST", path: api.Prefix + "/clusters/{cluster}/suspend", role: roleAdmin, handler: accepts((*Server).suspend),
		id: "suspend", summary: "Interrupt and suspend all automatic work on a cluster.", result: "The stored suspension.",
	}, {
		method: "POST", path: api.Prefix + "/clusters/{cluster}/resume", role: roleAdmin, handler: onCluster(api.Controller.Resume),
		id: "resume", summary: "Lift all suspensions of a cluster.", result: "The lifted suspensions.",
	}, {
		method: "GET", path: api.Prefix + "/clusters/{cluster}/resumption", role: roleRead, handler: onCluster(api.Controller.PlanResume),
		id: "resumption", summary: "The open jobs of a cluster, and how one of them goes on. Lifting the suspensions neither continues nor ends a job.", result: "The jobs, and the request that continues one.",
	}, {
		method: "POST", path: api.Prefix + "/clusters/{cluster}/abandon", role: roleAdmin, slow: true, handler: accepts((*Server).abandonJob),
		id: "abandonJob", summary: "Give up an open job of any kind. No machine is touched, and finished steps are not undone.", result: "The job.",
	}, {
		method: "POST", path: api.Prefix + "/clusters/{cluster}/cleanup", role: roleAdmin, slow: true, handler: onCluster(api.Controller.CleanUp),
		id: "cleanup", summary: "End a rollout that the inventory no longer asks for, and uncordon the healthy nodes that provision has cordoned.", result: "What was done.",
	}, {
		method: "GET", path: api.Prefix + "/conditions", role: roleRead, handler: readsCluster(api.Controller.Conditions),
		query: []parameter{queryParameter("cluster", "string", "Only this cluster.")},
		id:    "conditions", summary: "The condition of every cluster: the commit in use, what is running, what blocks it, and the next command.", result: "The conditions by cluster.",
	}, {
		method: "POST", path: api.Prefix + "/diagnoses/{cluster}", role: roleAdmin, handler: returns((*Server).diagnose), slow: true,
		id: "diagnose", summary: "Probe the nodes now, and ask the BMCs of the silent ones. This changes nothing.",
		result: "The condition of the cluster afterwards.",
	}}
}

func wipeRoutes() []route {
	return []route{{
		method: "GET", path: api.Prefix + "/wipes", role: roleRead, handler: reads(api.Controller.Wipes),
		id: "wipes", summary: "The latest wipe of data disks that this daemon started in each cluster.", result: "The wipes by cluster.",
	}, {
		method: "POST", path: api.Prefix + "/wipes/plans", role: roleAdmin, handler: plans(api.Controller.PlanWipe), slow: true,
		id: "planWipe", summary: "Show what a wipe of a node's data disks would destroy, and all problems. This changes nothing.", result: "The plan.",
	}, {
		method: "POST", path: api.Prefix + "/wipes", role: roleAdmin, handler: accepts((*Server).startWipe), status: http.StatusAccepted, slow: true,
		id: "startWipe", summary: "Start wiping data disks of a node.", result: "The wipe has started.",
	}}
}
