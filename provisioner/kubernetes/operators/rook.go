package operators

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

const (
	rookGroup = "ceph.rook.io"
	// usualOSDBudget lets one OSD go. The names of the blocking budgets begin with it.
	usualOSDBudget = "rook-ceph-osd"
	// oldestStatus leaves room for a slower interval than Rook's minute, and for a wrong clock.
	oldestStatus = time.Hour
)

// cephCluster follows rook, pkg/apis/ceph.rook.io/v1/types.go.
type cephCluster struct {
	Metadata metadata `json:"metadata"`
	Spec     struct {
		External struct {
			Enable bool `json:"enable"`
		} `json:"external"`
		DisruptionManagement struct {
			ManagePodBudgets bool `json:"managePodBudgets"`
		} `json:"disruptionManagement"`
		HealthCheck struct {
			DaemonHealth struct {
				Status struct {
					Disabled bool `json:"disabled"`
				} `json:"status"`
			} `json:"daemonHealth"`
		} `json:"healthCheck"`
	} `json:"spec"`
	Status struct {
		Ceph struct {
			LastChecked string `json:"lastChecked"`
			Details     map[string]struct {
				Message string `json:"message"`
			} `json:"details"`
		} `json:"ceph"`
	} `json:"status"`
}

var (
	leadingCount = regexp.MustCompile(`^(\d+)`)
	countOfPGs   = regexp.MustCompile(`(\d+) pgs? `)
	// shareOfObjects has three decimals.
	shareOfObjects = regexp.MustCompile(`objects degraded \((\d+)\.(\d{3})%\)`)
)

// cephRisks are the health checks of Ceph during which a further host must not go down, each with the place of its extent
// in the message. Others, such as RECENT_CRASH or OSDMAP_FLAGS, may last for weeks and put no data at risk.
var cephRisks = []struct {
	check  string
	extent *regexp.Regexp
}{
	{"PG_AVAILABILITY", countOfPGs},
	{"PG_DEGRADED", countOfPGs},
	{"PG_DAMAGED", countOfPGs},
	{"OBJECT_UNFOUND", leadingCount},
	{"OSD_DOWN", leadingCount},
	{"MON_DOWN", leadingCount},
	{"FS_DEGRADED", leadingCount},
	{"error", leadingCount}, // Rook's own entry, when it cannot ask Ceph
}

func readCephFaults(ctx context.Context, c Cluster) ([]workloads.Fault, error) {
	clusters, err := list[cephCluster](ctx, c, Query{Group: rookGroup, Kind: "CephCluster"})
	if err != nil {
		return nil, err
	}

	var faults []workloads.Fault
	hasData := false
	for _, ceph := range clusters {
		if ceph.Spec.External.Enable {
			continue
		}
		if ceph.Spec.HealthCheck.DaemonHealth.Status.Disabled {
			return nil, uncheckedError("the CephCluster " + ceph.Metadata.String() + " has its status check disabled")
		}

		query := Query{Kind: "Pod", Namespace: ceph.Metadata.Namespace, Selector: "app in (rook-ceph-osd,rook-ceph-mon)"}
		daemons, err := list[corev1.Pod](ctx, c, query)
		if err != nil {
			return nil, err
		}
		blocked, err := ceph.findBlockingBudgets(ctx, c, daemons)
		if err != nil {
			return nil, err
		}

		hasData = true
		faults = append(faults, ceph.findRisks()...)
		faults = append(faults, ceph.findStaleStatus(daemons)...)
		faults = append(faults, blocked...)
	}
	if !hasData {
		return nil, errNoData
	}

	return faults, nil
}

func (ceph cephCluster) describeFault(key string, missing int, text string) workloads.Fault {
	name := "CephCluster " + ceph.Metadata.String()

	return workloads.Fault{Key: name + " " + key, Missing: missing, Text: "Rook's " + name + " " + text}
}

func (ceph cephCluster) findRisks() []workloads.Fault {
	var faults []workloads.Fault
	for _, risk := range cephRisks {
		detail, isRaised := ceph.Status.Ceph.Details[risk.check]
		if !isRaised {
			continue
		}

		key, extent := risk.check, risk.extent
		// A group that lacks one copy for good still counts once while a second copy recovers. Only its objects show that.
		if shareOfObjects.MatchString(detail.Message) {
			key, extent = risk.check+" objects", shareOfObjects
		}

		text := fmt.Sprintf("reports %s (%s)", risk.check, detail.Message)
		faults = append(faults, ceph.describeFault(key, findLargest(extent, detail.Message), text))
	}

	return faults
}

// findLargest reads the groups of each match as the digits of one number. It returns at least 1.
func findLargest(number *regexp.Regexp, text string) int {
	largest := 1
	for _, match := range number.FindAllStringSubmatch(text, -1) {
		value, _ := strconv.Atoi(strings.Join(match[1:], "")) // the patterns only match digits
		largest = max(largest, value)
	}

	return largest
}

// findStaleStatus distrusts a status that is older than a daemon. Rook asks Ceph once a minute, and a reboot can be shorter.
func (ceph cephCluster) findStaleStatus(pods []corev1.Pod) []workloads.Fault {
	changed, err := time.Parse(time.RFC3339, ceph.Status.Ceph.LastChecked) // without one, every daemon is newer
	var problem string
	if err == nil && time.Since(changed) > oldestStatus {
		problem = "has no status from after " + ceph.Status.Ceph.LastChecked + ": check that Rook's operator runs"
	}

	for i := range pods {
		if started := readStart(&pods[i]); !started.Before(changed) {
			problem = "has no status from after the start of the pod " + pods[i].Name
			changed = started
		}
	}
	if problem == "" {
		return nil
	}

	// The key has the time, so that accepting one stale status does not accept that after the next reboot.
	key := "stale since " + changed.UTC().Format(time.RFC3339)

	return []workloads.Fault{ceph.describeFault(key, 1, problem)}
}

// readStart returns when a pod was created, or when its newest container has started.
func readStart(pod *corev1.Pod) time.Time {
	started := pod.CreationTimestamp.Time
	for _, container := range pod.Status.ContainerStatuses {
		if running := container.State.Running; running != nil && running.StartedAt.After(started) {
			started = running.StartedAt.Time
		}
	}

	return started
}

// findBlockingBudgets looks for those that Rook gives the other failure domains while one recovers (rook,
// pkg/operator/ceph/disruption/clusterdisruption/osd.go). A drain would only take a monitor away, and then wait for them.
func (ceph cephCluster) findBlockingBudgets(ctx context.Context, c Cluster, daemons []corev1.Pod) ([]workloads.Fault, error) {
	query := Query{Group: policyv1.GroupName, Kind: "PodDisruptionBudget", Namespace: ceph.Metadata.Namespace}
	budgets, err := list[policyv1.PodDisruptionBudget](ctx, c, query)
	if err != nil {
		return nil, err
	}

	var awaited, leftovers []string
	for i := range budgets {
		switch budget := &budgets[i]; {
		case !strings.HasPrefix(budget.Name, usualOSDBudget+"-"), !selectsAny(budget, daemons):
		case ceph.hasForgotten(budget, budgets):
			leftovers = append(leftovers, budget.Name)
		default:
			awaited = append(awaited, budget.Name)
		}
	}

	var faults []workloads.Fault
	if len(awaited) > 0 {
		text := "keeps the PodDisruptionBudget " + awaited[0] + " until all placement groups are clean"
		faults = append(faults, ceph.describeFault("budgets", 1, text))
	}
	if len(leftovers) > 0 {
		remedy := append([]string{"kubectl", "delete", "poddisruptionbudget", "--namespace", ceph.Metadata.Namespace}, leftovers...)
		text := "has leftover budgets that Rook will not lift, and that let no OSD go: run " + wording.InlineCommand(remedy...)
		faults = append(faults, ceph.describeFault("leftover budgets", 1, text))
	}

	return faults, nil
}

func selectsAny(budget *policyv1.PodDisruptionBudget, pods []corev1.Pod) bool {
	selector, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector)

	return err == nil && slices.ContainsFunc(pods, func(pod corev1.Pod) bool { return selector.Matches(labels.Set(pod.Labels)) })
}

// hasForgotten reports whether Rook will never delete a blocking budget. It touches none while managePodBudgets is off.
// Otherwise it deletes those of the present failure domains as soon as it has created the usual budget again.
func (ceph cephCluster) hasForgotten(blocking *policyv1.PodDisruptionBudget, all []policyv1.PodDisruptionBudget) bool {
	return !ceph.Spec.DisruptionManagement.ManagePodBudgets || slices.ContainsFunc(all, func(b policyv1.PodDisruptionBudget) bool {
		return b.Name == usualOSDBudget && blocking.CreationTimestamp.Before(&b.CreationTimestamp)
	})
}
