package web

import (
	"net/http"
	"reflect"
	"slices"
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
	return slices.Concat(daemonRoutes(), nodeRoutes(), runRoutes(), upgradeRoutes(), suspensionRoutes(), backupRoutes())
}

func daemonRoutes() []route {
	return []route{{
		method: "GET", path: "/healthz", role: roleNone, handler: health(func(c Check) bool { return c.OK || !c.Vital }),
		id: "alive", summary: "Says whether the process works, or should be restarted. Without credentials, the answer does not contain the checks.",
		result: "The process works.", unhealthy: "The process should be restarted.",
	}, {
		method: "GET", path: "/readyz", role: roleNone, handler: health(func(c Check) bool { return c.OK }),
		id: "ready", summary: "Says whether the daemon may begin runs.", result: "It may.", unhealthy: "It may not.",
	}, {
		method: "GET", path: Prefix + "/openapi.json", role: roleRead, handler: writes((*Server).openAPI, media{jsonType: {"type": "object"}}),
		id: "openapi", summary: "This document.", result: "The document.",
	}, {
		method: "POST", path: Prefix + "/logins", role: roleAdmin, handler: accepts((*Server).newLogin), status: http.StatusCreated,
		id: "login", summary: "Make a link that signs one browser in to the dashboard. It works once, within a minute. A session of the dashboard may not ask for one.",
		result: "The link. It is a secret until it has been used.",
	}, {
		method: "POST", path: Prefix + "/reload", role: roleAdmin, handler: does((*Server).reload),
		id: "reload", summary: "Read tokens and certificates again, and read the inventory now.", result: "This is done, or under way.",
	}, {
		method: "GET", path: Prefix + "/backup", role: roleAdmin,
		endless: true, handler: writes((*Server).backup, media{"application/octet-stream": {"type": "string", "format": "binary"}}),
		id: "backup", summary: "A consistent copy of the state. It needs the administrator's rights. If the copy fails, the connection is cut before its end.",
		result: "The copy.",
	}}
}

func nodeRoutes() []route {
	ofCluster := []parameter{queryParameter("cluster", "string", "Only the nodes of this cluster.")}
	return []route{{
		method: "GET", path: Prefix + "/nodes", role: roleRead, handler: readsCluster(Controller.Nodes), query: ofCluster,
		id: "nodes", summary: "The last known state of every node.", result: "The nodes by cluster and name.",
	}, {
		method: "GET", path: Prefix + "/statuses", role: roleRead, handler: readsCluster(statusesOf), query: ofCluster,
		id: "statuses", summary: "The current health and sync status of every node of the inventory. A stale result is Unknown.", result: "The statuses.",
	}, {
		method: "GET", path: Prefix + "/nodes/{cluster}/{node}", role: roleRead, handler: returns((*Server).detail),
		id: "detail", summary: "Everything that is known of one node, from the inventory, its BMC, its firmware and Talos.", result: "The node.",
	}, {
		method: "GET", path: Prefix + "/nodes/{cluster}/{node}/kernel-log", role: roleRead, handler: returns((*Server).kernelLog),
		id: "kernelLog", summary: "The newest hundred lines of a node's kernel log. The daemon asks the node for them, and hides text that may be secret.",
		result: "The lines, the newest last.",
	}, {
		method: "GET", path: Prefix + "/nodes/{cluster}/{node}/hardware", role: roleRead, slow: true, handler: returns((*Server).hardware),
		id: "hardware", summary: "Model, firmware versions, memory, disks and cards of a node. The daemon asks its BMC, for at most a minute.",
		result: "What the BMC has shown.",
	}, {
		method: "GET", path: Prefix + "/holds", role: roleRead, handler: reads(Controller.Holds),
		id: "holds", summary: "The nodes on hold.", result: "The holds.",
	}, {
		method: "POST", path: Prefix + "/nodes/{cluster}/{node}/hold", role: roleAdmin, handler: accepts((*Server).hold),
		id: "hold", summary: "Put a node on hold.", result: "The stored hold.",
	}, {
		method: "POST", path: Prefix + "/nodes/{cluster}/{node}/release", role: roleAdmin, handler: does((*Server).release),
		id: "release", summary: "End a hold.", result: "The hold has ended.",
	}, {
		method: "GET", path: Prefix + "/inventory", role: roleRead, handler: reads(Controller.Inventory),
		id: "inventory", summary: "The generation of the inventory in use, and a newer one if it was refused.", result: "The inventory.",
	}, {
		method: "GET", path: Prefix + "/inventory/nodes", role: roleRead, handler: readsCluster(Controller.Fleet), query: ofCluster,
		id: "fleet", summary: "The nodes of the inventory in use.", result: "The nodes.",
	}, {
		method: "GET", path: Prefix + "/collisions", role: roleRead, handler: reads(Controller.Collisions),
		id: "collisions", summary: "The values that several nodes share. The strongest key comes first.", result: "The values.",
	}, {
		method: "GET", path: Prefix + "/unknown", role: roleRead, handler: reads(Controller.Unknown),
		id: "unknown", summary: "The machines that asked for a boot script and belong to no node of the inventory.", result: "The machines.",
	}}
}

func runRoutes() []route {
	return []route{{
		method: "GET", path: Prefix + "/plans", role: roleRead, handler: reads(Controller.Planning),
		id: "planning", summary: "The plans that are being made, and their progress.", result: "The plans.",
	}, {
		method: "POST", path: Prefix + "/plans", role: roleAdmin, handler: accepts((*Server).plan), slow: true,
		id: "plan", summary: "Show what a run would do to each node, and why. This touches nothing.", result: "The plan and its digest.",
	}, {
		method: "GET", path: Prefix + "/runs", role: roleRead, handler: returns((*Server).runs),
		id: "runs", summary: "All known runs. The newest comes first.", result: "The runs.",
	}, {
		method: "POST", path: Prefix + "/runs", role: roleAdmin, handler: accepts((*Server).start), status: http.StatusAccepted, slow: true,
		id: "start", summary: "Start the run of a confirmed plan. digest is required. 409 means that the plan has changed, and contains the new plan, or that another run has the nodes.",
		result: "The run has started. It continues by itself.",
	}, {
		method: "GET", path: Prefix + "/runs/{id}", role: roleRead, handler: returns((*Server).run),
		id: "run", summary: "One run.", result: "The run.",
	}, {
		method: "POST", path: Prefix + "/runs/{cluster}/stop", role: roleAdmin, handler: does((*Server).stop),
		id: "stop", summary: "Stop the runs of a cluster at a point where they can be continued, and suspend it. 404 means that none was active; the cluster is still suspended, unless it has an upgrade to stop.", result: "The runs stop.",
	}, {
		method: "GET", path: Prefix + "/history", role: roleRead, handler: readsCluster(Controller.History),
		id: "history", query: []parameter{queryParameter("cluster", "string", "Only those of this cluster.")},
		summary: "The newest runs and upgrades of every cluster, fifty of each.", result: "The runs and upgrades, the newest first.",
	}, {
		method: "GET", path: Prefix + "/events", role: roleRead, endless: true,
		handler: writes((*Server).events, media{
			linesType: {"oneOf": []schema{schemaOf(reflect.TypeFor[Event]()), schemaOf(reflect.TypeFor[streamEnd]())}},
			sseType:   {"type": "string"},
		}),
		query: []parameter{
			{
				Name: "after", In: "query", Schema: schema{"type": "integer", "minimum": 0},
				Description: "Send the events after this number. 0 begins with the oldest. The header Last-Event-ID replaces this parameter.",
			},
			queryParameter("follow", "boolean", "Continue with new events."),
			queryParameter("cluster", "string", "Only the events of this cluster."),
			queryParameter("run", "string", "Only the events of this run."),
		},
		id: "events", summary: "The events of all nodes in order, as lines of JSON or as server-sent events. The last line says why the stream ended. " +
			"If there is none, the connection was cut. Use after to resume the stream.",
		result: "The events. An empty line or a comment shows that a silent stream is still alive.",
	}}
}

func upgradeRoutes() []route {
	return []route{{
		method: "GET", path: Prefix + "/upgrades", role: roleRead, handler: returns((*Server).upgrades),
		id: "upgrades", summary: "The newest rolling upgrade of every cluster.", result: "The upgrades by cluster.",
	}, {
		method: "POST", path: Prefix + "/upgrades/plans", role: roleAdmin, handler: accepts((*Server).planUpgrade), slow: true,
		id: "planUpgrade", summary: "Show what a rolling upgrade would do to each node, and all problems. This changes nothing.", result: "The plan and its digest.",
	}, {
		method: "POST", path: Prefix + "/upgrades", role: roleAdmin, handler: accepts((*Server).startUpgrade), status: http.StatusAccepted, slow: true,
		id: "startUpgrade", summary: "Start the rolling upgrade of a confirmed plan.", result: "The upgrade has started.",
	}, {
		method: "POST", path: Prefix + "/upgrades/{cluster}/stop", role: roleAdmin, handler: does((*Server).stopUpgrade),
		id: "stopUpgrade", summary: "Stop the upgrade of a cluster at a point where it can be continued, and suspend the cluster, even if the answer is 404.", result: "The upgrade has stopped.",
	}, {
		method: "POST", path: Prefix + "/upgrades/{cluster}/abandon", role: roleAdmin, handler: returns((*Server).abandonUpgrade),
		id: "abandonUpgrade", summary: "Give up an unfinished upgrade, and suspend the cluster. Cordoned nodes stay cordoned.", result: "The upgrade in its last state.",
		query: []parameter{queryParameter("kind", "string", "Refuse unless it is of this kind: talos, kubernetes, config or reboot.")},
	}, {
		method: "GET", path: Prefix + "/comparisons", role: roleRead, handler: returns((*Server).comparisons),
		id: "comparisons", summary: "How each cluster differed from the inventory when the daemon last compared it.", result: "The differences by cluster.",
	}, {
		method: "POST", path: Prefix + "/comparisons/{cluster}", role: roleAdmin, handler: returns((*Server).compare), slow: true,
		id: "compare", summary: "Compare what the nodes of a cluster run with the inventory. This changes nothing.", result: "The differences.",
	}, {
		method: "GET", path: Prefix + "/pending-keys", role: roleRead, handler: returns((*Server).pendingKeys),
		id: "pendingKeys", summary: "The config keys that rollouts have sent and that need the manifests, an upgrade or a reinstallation. A comparison says which are still pending.",
		result: "The keys by installation, without values.",
	}, {
		method: "GET", path: Prefix + "/removals", role: roleRead, handler: reads(Controller.Removals),
		id: "removals", summary: "The newest removal of a node from each cluster, as far as this daemon has begun them.", result: "The removals by cluster.",
	}, {
		method: "POST", path: Prefix + "/removals/plans", role: roleAdmin, handler: accepts((*Server).planRemoval), slow: true,
		id: "planRemoval", summary: "Show what the removal of a node would do, and all problems. This changes nothing.", result: "The plan.",
	}, {
		method: "POST", path: Prefix + "/removals", role: roleAdmin, handler: accepts((*Server).startRemoval), status: http.StatusAccepted, slow: true,
		id: "startRemoval", summary: "Start to take a node out of its cluster: drain it, take it out of etcd, wipe it and switch it off.",
		result: "The removal has started.",
	}, {
		method: "GET", path: Prefix + "/restores", role: roleRead, handler: reads(restores),
		id: "restores", summary: "The newest restore of each cluster's etcd, as far as this daemon has begun them.", result: "The restores by cluster.",
	}, {
		method: "POST", path: Prefix + "/restores/plans", role: roleAdmin, handler: accepts((*Server).planRestore), slow: true,
		id: "planRestore", summary: "Verify a snapshot, and show what a restore of etcd would do. This changes nothing.", result: "The plan.",
	}, {
		method: "POST", path: Prefix + "/restores", role: roleAdmin, handler: accepts((*Server).startRestore), status: http.StatusAccepted, slow: true,
		id: "startRestore", summary: "Start or continue a restore of etcd, which wipes its data on all control planes, and suspend the cluster.", result: "The restore has started.",
	}, {
		method: "POST", path: Prefix + "/restores/{cluster}/abandon", role: roleAdmin, handler: returns((*Server).abandonRestore),
		id: "abandonRestore", summary: "Forget an unfinished restore. No node is touched.", result: "The restore.",
	}}
}

func suspensionRoutes() []route {
	return []route{{
		method: "GET", path: Prefix + "/suspensions", role: roleRead, handler: returns((*Server).suspensions),
		id: "suspensions", summary: "Why the daemon does not work on clusters by itself.", result: "The suspensions by cluster, the oldest first.",
	}, {
		method: "POST", path: Prefix + "/clusters/{cluster}/suspend", role: roleAdmin, handler: accepts((*Server).suspend),
		id: "suspend", summary: "Interrupt and forbid all automatic work on a cluster.", result: "The stored suspension.",
	}, {
		method: "POST", path: Prefix + "/clusters/{cluster}/resume", role: roleAdmin, handler: returns((*Server).resume),
		id: "resume", summary: "End all suspensions of a cluster.", result: "The suspensions that have ended.",
	}}
}
