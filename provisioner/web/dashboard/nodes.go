package dashboard

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/blang/semver/v4"

	"github.com/talos-provision/provision/provisioner/api"
)

// pageSize is how many rows a page of a table has.
const pageSize = 100

// nodesData is the data of the page with a table of nodes.
type nodesData struct {
	Cluster   string // empty for all nodes
	Rows      []nodeRow
	Bar       bar // of all matching nodes
	All       int // nodes without the filter
	Matching  int
	Query     nodeQuery
	Filters   []nodeFilter
	States    []stateCount
	Columns   []column
	Pager     pager
	Summary   string
	Runs      []runRow // active ones of this cluster
	History   []pastRow
	Condition clusterCondition
	Drift     drift
	Backup    api.BackupStatus
}

// nodeQuery is the query of the page's URL.
type nodeQuery struct {
	Text, State, Show, Sort string
	Descending              bool
	Page                    int
}

// column is the head of a column. Its URL sorts the table by this column.
type column struct {
	Key, Name string
	URL       string
	Sorted    string // value of aria-sort: ascending, descending, or empty
	Minor     bool   // left out in a narrow window
}

// nodeFilter selects nodes by something other than their state.
type nodeFilter struct {
	Key, Name string
	match     func(nodeRow) bool
}

func nodeFilters() []nodeFilter {
	var all []nodeFilter
	for _, g := range groups {
		all = append(all, nodeFilter{g.Key, g.Name, func(n nodeRow) bool { return n.group() == g || groupOf(n.State()) == g && g != groupNew }})
	}
	return append(all,
		nodeFilter{"late", "slow", nodeRow.Late},
		nodeFilter{"onhold", "on hold", func(n nodeRow) bool { return n.Hold != nil }},
		nodeFilter{"conflict", "in conflict", func(n nodeRow) bool { return n.Frozen }},
	)
}

// nodeOrders compare nodes by a column. Equal nodes are sorted by name.
var nodeOrders = map[string]func(a, b nodeRow) int{
	"node": byName,
	"state": func(a, b nodeRow) int {
		return cmp.Or(cmp.Compare(groupRank(a), groupRank(b)), cmp.Compare(a.Job().Text, b.Job().Text))
	},
	"health": func(a, b nodeRow) int {
		return cmp.Compare(slices.Index(groups, healthOutcome(a.Health.Status).group), slices.Index(groups, healthOutcome(b.Health.Status).group))
	},
	"sync":     func(a, b nodeRow) int { return cmp.Compare(a.Sync.Status, b.Sync.Status) },
	"since":    func(a, b nodeRow) int { return a.Since().Compare(b.Since()) },
	"attempts": func(a, b nodeRow) int { return cmp.Compare(a.Attempts(), b.Attempts()) },
	"address":  func(a, b nodeRow) int { return cmp.Compare(a.Address(), b.Address()) },
	"power":    func(a, b nodeRow) int { return cmp.Compare(a.Power.Value, b.Power.Value) },
	"role":     func(a, b nodeRow) int { return cmp.Compare(a.Role(), b.Role()) },
	"model":    func(a, b nodeRow) int { return cmp.Compare(a.Model(), b.Model()) },
	"versions": func(a, b nodeRow) int {
		return cmp.Or(compareVersions(a.talos.Value, b.talos.Value), compareVersions(a.kubernetes.Value, b.kubernetes.Value))
	},
	"message": func(a, b nodeRow) int { return cmp.Compare(a.Message(), b.Message()) },
}

// compareVersions puts what is no version first.
func compareVersions(a, b string) int {
	first, _ := semver.ParseTolerant(a)
	second, _ := semver.ParseTolerant(b)
	return first.Compare(second)
}

func groupRank(n nodeRow) int { return slices.Index(groups, groupOf(n.State())) }

// nodes is the page with the nodes of a cluster, or with all nodes.
func (s *site) nodes(now *snapshot, r *http.Request, v Viewer) (page, error) {
	d := nodesData{Cluster: r.PathValue("cluster"), Query: readNodeQuery(r.URL.Query()), Filters: nodeFilters()}
	p := page{title: "All nodes", section: "nodes", template: "nodes", cluster: d.Cluster}
	path := "/nodes"
	if d.Cluster != "" {
		if !slices.Contains(now.clusters, d.Cluster) {
			return page{}, api.NotFound("There is no cluster named %s.", sanitize(d.Cluster, maxText))
		}
		p.title, p.section, path = d.Cluster, "fleet", clusterURL(d.Cluster)
		past, err := s.pastRows(r, d.Cluster)
		if err != nil {
			return page{}, err
		}
		d.History, d.Drift, d.Backup = past, driftOf(now, d.Cluster, ""), now.backup(d.Cluster)
		d.Condition = now.condition(d.Cluster, s.opts.Flags)
		d.Condition.MayResume = v.MayAct && isResumable(d.Condition.Condition)
		d.Runs = slices.DeleteFunc(activeRuns(now), func(run runRow) bool { return run.Cluster != d.Cluster })
		if len(d.Runs) > 0 { // they have its progress
			d.Condition.Running = ""
		} else {
			d.Runs = findBlockingRuns(now, d.Condition.Blockers)
		}
		p.parts = append(p.parts, part{template: "condition", data: d.Condition})
		p.parts = append(p.parts, part{template: "history", data: d.History}, part{template: "drift", data: d.Drift}, part{template: "backup", data: d.Backup})
	}
	d.fill(now, path)
	p.data = d
	p.parts = append(p.parts,
		part{template: "nodes-bar", data: d}, part{template: "nodes-counts", data: d.Summary, every: announceEvery},
		rowsOf("node-rows", d.Rows, "node-row", d.Rows),
		part{template: "pager", data: d.Pager}, part{template: "nodes-runs", data: d.Runs},
	)
	return p, nil
}

// fill selects and sorts the nodes of the query. path is that of the page.
func (d *nodesData) fill(now *snapshot, path string) {
	var all, matching []nodeRow
	for _, n := range now.nodes {
		if d.Cluster != "" && n.Cluster != d.Cluster {
			continue
		}
		n.ShowCluster = d.Cluster == ""
		all = append(all, n)
		if d.Query.matches(n, d.Filters) {
			matching = append(matching, n)
		}
	}
	d.All, d.Matching, d.Bar, d.States = len(all), len(matching), barOfNodes(matching), stateCounts(all)
	d.Summary = summaryText(d.Matching, d.All, d.Bar)
	slices.SortStableFunc(matching, func(a, b nodeRow) int {
		if d.Query.Descending {
			a, b = b, a
		}
		return nodeOrders[d.Query.Sort](a, b)
	})
	var from, to int
	d.Pager, from, to = newPager(len(matching), pageSize, d.Query.Page, func(number int) string {
		other := d.Query
		other.Page = number
		return other.url(path)
	})
	d.Rows = matching[from:to]
	d.Columns = d.Query.columns(path)
}

// nodeColumns returns the columns of a table of nodes.
func nodeColumns() []column {
	return []column{
		{Key: "node", Name: "Node"}, {Key: "health", Name: "Health"}, {Key: "sync", Name: "Sync"}, {Key: "state", Name: "Last job"}, {Key: "power", Name: "Power"}, {Key: "role", Name: "Role"},
		{Key: "model", Name: "Model"}, {Key: "versions", Name: "Versions"}, {Key: "address", Name: "Address", Minor: true}, {Key: "message", Name: "Message"},
	}
}

func (q nodeQuery) columns(path string) []column {
	columns := nodeColumns()
	for i := range columns {
		c, next := &columns[i], q
		next.Page, next.Sort, next.Descending = 1, c.Key, false
		if q.Sort == c.Key {
			c.Sorted, next.Descending = "ascending", !q.Descending
			if q.Descending {
				c.Sorted = "descending"
			}
		}
		c.URL = next.url(path)
	}
	return columns
}

// readNodeQuery reads a query. It ignores wrong values.
func readNodeQuery(values url.Values) nodeQuery {
	q := nodeQuery{
		Text: firstOf(strings.TrimSpace(values.Get("q")), maxText), State: firstOf(values.Get("state"), 40), Show: values.Get("show"),
		Sort: values.Get("sort"), Descending: values.Get("dir") == "desc", Page: pageNumber(values),
	}
	if !slices.ContainsFunc(nodeFilters(), func(f nodeFilter) bool { return f.Key == q.Show }) {
		q.Show = ""
	}
	if nodeOrders[q.Sort] == nil {
		q.Sort = "node"
	}
	return q
}

// url returns the URL of the query, without default values.
func (q nodeQuery) url(path string) string {
	values := url.Values{"q": {q.Text}, "state": {q.State}, "show": {q.Show}, "sort": {q.Sort}, "page": {strconv.Itoa(q.Page)}}
	if q.Descending {
		values.Set("dir", "desc")
	}
	for name, usual := range map[string]string{"q": "", "state": "", "show": "", "sort": "node", "page": "1"} {
		if values.Get(name) == usual {
			values.Del(name)
		}
	}
	if len(values) == 0 {
		return path
	}
	return path + "?" + values.Encode()
}

func (q nodeQuery) matches(n nodeRow, filters []nodeFilter) bool {
	for _, f := range filters {
		if f.Key == q.Show && !f.match(n) {
			return false
		}
	}
	return (q.State == "" || n.Job().Text == q.State) && (q.Text == "" || n.contains(strings.ToLower(q.Text)))
}
