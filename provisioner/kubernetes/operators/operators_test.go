package operators_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/kubernetes/operators"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// cluster has objects in YAML. The answer is that of every Service.
type cluster struct {
	objects []string
	answer  string
	err     error
}

func (c cluster) decode() (objects []*unstructured.Unstructured) {
	for _, text := range c.objects {
		object := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte("{"+text+"}"), object); err != nil {
			panic(err)
		}
		objects = append(objects, object)
	}

	return objects
}

func (c cluster) ListGroups(context.Context) (groups []string, _ error) {
	for _, object := range c.decode() {
		groups = append(groups, object.GroupVersionKind().Group)
	}

	return groups, nil
}

func (c cluster) List(_ context.Context, q operators.Query, visit func(*unstructured.Unstructured) error) error {
	err := c.err
	for _, object := range c.decode() {
		if kind := object.GroupVersionKind(); kind.Group == q.Group && kind.Kind == q.Kind {
			err = errors.Join(err, visit(object))
		}
	}

	return err
}

func (c cluster) GetFromService(context.Context, string, string, string) ([]byte, error) {
	return []byte(c.answer), nil
}

// CanMove takes any selector for one that only the pod's own node matches.
func (c cluster) CanMove(_ context.Context, pod *corev1.Pod) (bool, error) {
	return len(pod.Spec.NodeSelector) == 0, nil
}

func with(objects ...string) cluster { return cluster{objects: objects} }

func ago(d time.Duration) string { return time.Now().Add(-d).UTC().Format(time.RFC3339) }

func ceph(details string) string { return cephAt(ago(5*time.Minute), details) }

func cephAt(checked, details string) string {
	return `apiVersion: ceph.rook.io/v1, kind: CephCluster, metadata: {namespace: rook, name: main},
		status: {ceph: {lastChecked: "` + checked + `", details: {` + details + `}}}`
}

func osd(started string) string {
	return `apiVersion: v1, kind: Pod, metadata: {name: osd-0}, status: {containerStatuses: [{state: {running: {startedAt: "` + started + `"}}}]}`
}

func volume(replicas, state, robustness string) string {
	return `apiVersion: longhorn.io/v1beta2, kind: Volume, metadata: {namespace: lh, name: pvc-1}, spec: {numberOfReplicas: ` + replicas + `},
		status: {state: ` + state + `, robustness: ` + robustness + `}`
}

const (
	healthyReplica = `apiVersion: longhorn.io/v1beta2, kind: Replica, spec: {volumeName: pvc-1, nodeID: w-1, healthyAt: then}`
	failedReplica  = `apiVersion: longhorn.io/v1beta2, kind: Replica, spec: {volumeName: pvc-1, nodeID: w-2, healthyAt: then, failedAt: now}`
	linstor        = `apiVersion: piraeus.io/v1, kind: LinstorCluster`
)

func linstorWith(second string) cluster {
	c := with(linstor, `apiVersion: v1, kind: Service, metadata: {namespace: piraeus, name: linstor-controller}`)
	c.answer = `[{"name": "pvc-1", "node_name": "w-1", "volumes": [{"state": {"disk_state": "UpToDate"}}]},
		{"name": "pvc-1", "node_name": "w-2", ` + second + `}]`

	return c
}

func TestStorageHasAFaultOnlyWhileDataIsAtRisk(t *testing.T) {
	t.Parallel()
	const (
		degraded = `PG_DEGRADED: {message: "Degraded data redundancy: 1200/3600 objects degraded (33.333%), 65 pgs degraded, 81 pgs undersized"}`
		database = `apiVersion: postgresql.cnpg.io/v1, kind: Cluster, metadata: {name: pg}, spec: {instances: 3}, status: `
	)

	for name, tt := range map[string]struct {
		cluster cluster
		want    []int
	}{
		"Ceph has old warnings":              {with(ceph(`RECENT_CRASH: {message: "1 daemons have recently crashed"}, MON_DISK_LOW: {}`)), nil},
		"Ceph recovers":                      {with(ceph(degraded)), []int{33333}},
		"an empty pool is undersized":        {with(ceph(`PG_DEGRADED: {message: "Degraded data redundancy: 81 pgs undersized"}`)), []int{81}},
		"a host of Ceph is down":             {with(ceph(`OSD_DOWN: {message: "2 osds down"}, MON_DOWN: {message: "1/3 mons down, quorum a,b"}`)), []int{2, 1}},
		"Rook cannot ask Ceph":               {with(ceph(`error: {message: "failed to get status"}`)), []int{1}},
		"Ceph's status is newer than an OSD": {with(ceph(""), osd(ago(time.Hour))), nil},
		"Ceph's status is older than an OSD": {with(ceph(""), osd(ago(0))), []int{1}},
		"Rook has stopped asking Ceph":       {with(cephAt(ago(72*time.Hour), "")), []int{1}},

		"a volume is healthy":                   {with(volume("2", "attached", "healthy"), healthyReplica, healthyReplica), nil},
		"a volume is detached":                  {with(volume("2", "detached", "unknown"), healthyReplica, failedReplica), nil},
		"a volume attaches for the first time":  {with(volume("2", "attaching", "unknown")), nil},
		"a volume attaches with a lost replica": {with(volume("2", "attaching", "unknown"), healthyReplica, failedReplica), []int{1}},
		"a volume has lost its engine":          {with(volume("1", "attached", "unknown"), healthyReplica), []int{1}},
		"a volume lacks two replicas":           {with(volume("3", "attached", "degraded"), healthyReplica, failedReplica), []int{2}},
		"a volume is faulted":                   {with(volume("3", "detached", "faulted"), failedReplica), []int{3}},

		"a database is whole":          {with(database + "{readyInstances: 3}"), nil},
		"a database is hibernated":     {with(database + "{}"), nil},
		"a database lacks an instance": {with(database + "{readyInstances: 2}"), []int{1}},

		"DRBD is current":       {linstorWith(`"volumes": [{"state": {"disk_state": "UpToDate"}}]`), nil},
		"DRBD has a tiebreaker": {linstorWith(`"flags": ["DISKLESS", "TIE_BREAKER"], "volumes": [{"state": {"disk_state": "Diskless"}}]`), nil},
		"DRBD has lost a disk":  {linstorWith(`"volumes": [{"state": {"disk_state": "Diskless"}}]`), []int{1}},
		"DRBD resynchronizes":   {linstorWith(`"volumes": [{"state": {"disk_state": "SyncTarget(12.50%)"}}]`), []int{1}},
		"a satellite is away":   {linstorWith(`"volumes": [{}]`), []int{1}},
	} {
		now := operators.ReadStorage(t.Context(), tt.cluster, nil)

		got := make([]int, 0, len(now.Faults))
		for _, f := range now.Faults {
			got = append(got, f.Missing)
		}
		if !slices.Equal(got, tt.want) || len(now.Awaited) != 1 {
			t.Errorf("%s: want the extents %v in %+v", name, tt.want, now)
		}
	}
}

func TestStorageThatCannotBeReadIsOnlyUncheckedIfNoWaitWouldHelp(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		cluster           cluster
		faults, unchecked int
	}{
		"the API fails":         {cluster{objects: []string{ceph("")}, err: errors.New("timeout")}, 1, 0},
		"LINSTOR is down":       {with(linstor), 1, 0},
		"a permission is gone":  {cluster{objects: []string{ceph("")}, err: workloads.ErrForbidden}, 0, 1},
		"LINSTOR requires mTLS": {with(linstor + ", spec: {apiTLS: {}}"), 0, 1},
		"Ceph runs elsewhere":   {with(ceph("OSD_DOWN: {}") + ", spec: {external: {enable: true}}"), 0, 0},
	} {
		now := operators.ReadStorage(t.Context(), tt.cluster, nil)
		if len(now.Faults) != tt.faults || len(now.Unchecked) != tt.unchecked || len(now.Awaited) > 0 {
			t.Errorf("%s: %+v", name, now)
		}
	}
}

func TestAUsersCheckReplacesOursForItsOperator(t *testing.T) {
	t.Parallel()
	c := with(ceph(""), volume("1", "attached", "healthy"), healthyReplica,
		`apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: w-1},
			spec: {drivers: [{name: rook-ceph.rbd.csi.ceph.com}, {name: io.openebs.csi-mayastor}, {name: nfs.csi.k8s.io}]}`,
		`apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: w-2}, spec: {drivers: [{name: elsewhere.example.com}]}`)

	for _, tt := range []struct {
		check maintenance.Check
		want  []string
	}{
		{maintenance.Check{Name: "alerts"}, []string{"Rook", "Longhorn", "io.openebs.csi-mayastor"}},
		{maintenance.Check{Name: "longhorn"}, []string{"Rook", "io.openebs.csi-mayastor"}},
		{maintenance.Check{Name: "mayastor", Object: maintenance.Object{APIVersion: "ceph.rook.io/v1"}}, []string{"Longhorn"}},
	} {
		own := maintenance.Checks{tt.check}
		drivers, err := operators.FindUncheckedDrivers(t.Context(), c, own, []string{"w-1"})

		got := slices.Concat(operators.ReadStorage(t.Context(), c, own).Awaited, drivers)
		if diff := cmp.Diff(tt.want, got, cmpopts.EquateEmpty()); diff != "" || err != nil {
			t.Errorf("%s: %v, awaited and unchecked (-want +got):\n%s", tt.check.Name, err, diff)
		}
	}
}

func TestOnlyAnOperatorThatWasFoundCoversItsDriver(t *testing.T) {
	t.Parallel()
	const node = `apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: w-1}, spec: {drivers: [{name: linstor.csi.linbit.com}]}`

	for name, tt := range map[string]struct {
		cluster   cluster
		own       maintenance.Checks
		unchecked int
	}{
		"Piraeus runs":           {with(node, linstor), nil, 0},
		"only the driver runs":   {with(node), nil, 1},
		"only its CRDs are left": {with(node, "apiVersion: piraeus.io/v1, kind: LinstorSatellite"), nil, 1},
		"the user checks it":     {with(node), maintenance.Checks{{Name: "piraeus"}}, 0},
	} {
		drivers, err := operators.FindUncheckedDrivers(t.Context(), tt.cluster, tt.own, []string{"w-1"})
		if len(drivers) != tt.unchecked || err != nil {
			t.Errorf("%s: %v, %v", name, drivers, err)
		}
	}
}

func podOf(apiVersion, kind string, policy corev1.RestartPolicy) *corev1.Pod {
	owner := metav1.OwnerReference{APIVersion: apiVersion, Kind: kind, Name: "app", Controller: new(true)}

	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "app-1", OwnerReferences: []metav1.OwnerReference{owner}},
		Spec:       corev1.PodSpec{NodeName: "w-1", RestartPolicy: policy},
		Status:     corev1.PodStatus{Phase: corev1.PodRunning},
	}
}

func TestAnOperatorsRefusalIsOnlyFinalIfItsSettingMakesItSo(t *testing.T) {
	t.Parallel()
	const (
		postgres = `apiVersion: postgresql.cnpg.io/v1, kind: Cluster, metadata: {namespace: shop, name: app}, spec: `
		vm       = `apiVersion: kubevirt.io/v1, kind: VirtualMachineInstance, metadata: {namespace: shop, name: app}`
		pinned   = `, status: {conditions: [{type: LiveMigratable, status: "False", reason: DisksNotLiveMigratable}]}`
		policy   = `apiVersion: longhorn.io/v1beta2, kind: Setting, metadata: {name: node-drain-policy}, value: allow-if-replica-is-stopped`
		migrates = `apiVersion: kubevirt.io/v1, kind: KubeVirt, spec: {configuration: {evictionStrategy: LiveMigrate}}`
	)
	instance := podOf("postgresql.cnpg.io/v1", "Cluster", corev1.RestartPolicyAlways)
	manager := podOf("longhorn.io/v1beta2", "InstanceManager", corev1.RestartPolicyNever)
	launcher := podOf("kubevirt.io/v1", "VirtualMachineInstance", corev1.RestartPolicyNever)

	for name, tt := range map[string]struct {
		pod       *corev1.Pod
		cluster   cluster
		setting   string
		shutsDown bool
	}{
		"one instance":                      {pod: instance, cluster: with(postgres + "{instances: 1}"), setting: "enablePDB"},
		"one instance without budget":       {pod: instance, cluster: with(postgres + "{instances: 1, enablePDB: false}")},
		"one instance in maintenance":       {pod: instance, cluster: with(postgres + "{instances: 1, nodeMaintenanceWindow: {inProgress: true}}")},
		"two instances":                     {pod: instance, cluster: with(postgres + "{instances: 2}")},
		"one replica":                       {pod: manager, cluster: with(volume("1", "attached", "healthy"), healthyReplica), setting: "node-drain-policy"},
		"one replica that may stop":         {pod: manager, cluster: with(volume("1", "attached", "healthy"), healthyReplica, policy)},
		"one replica that is rebuilt":       {pod: manager, cluster: with(volume("2", "attached", "degraded"), healthyReplica)},
		"one replica that nothing rebuilds": {pod: manager, cluster: with(volume("2", "detached", "unknown"), healthyReplica), setting: "node-drain-policy"},
		"a VM with the defaults":            {pod: launcher, cluster: with(vm), shutsDown: true},
		"a VM that migrates":                {pod: launcher, cluster: with(vm, migrates)},
		"a VM that must, but cannot":        {pod: launcher, cluster: with(vm+pinned, migrates), setting: "evictionStrategy"},
		"a VM that should, but cannot":      {pod: launcher, cluster: with(vm + pinned + ", spec: {evictionStrategy: LiveMigrateIfPossible}"), shutsDown: true},
	} {
		got := operators.NewEvictions(tt.cluster).Judge(t.Context(), tt.pod)

		namesSetting := strings.Contains(got.Never, tt.setting) && (got.Never == "") == (tt.setting == "")
		if !namesSetting || got.ShutsDown != tt.shutsDown || got.Operator == "" {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestThePodsOfJobsEndAndThoseOfOperatorsLast(t *testing.T) {
	t.Parallel()
	for pod, want := range map[*corev1.Pod]operators.Life{
		podOf("apps/v1", "StatefulSet", corev1.RestartPolicyAlways):                        operators.Lasts,
		podOf("kubevirt.io/v1", "VirtualMachineInstance", corev1.RestartPolicyNever):       operators.Lasts,
		podOf("longhorn.io/v1beta2", "InstanceManager", corev1.RestartPolicyNever):         operators.Lasts,
		podOf("longhorn.io/v1beta2", "ShareManager", corev1.RestartPolicyNever):            operators.MayEnd,
		podOf("example.com/v1", "Server", corev1.RestartPolicyOnFailure):                   operators.MayEnd,
		podOf("batch/v1", "Job", corev1.RestartPolicyOnFailure):                            operators.Ends,
		podOf("argoproj.io/v1alpha1", "Workflow", corev1.RestartPolicyNever):               operators.Ends,
		podOf("actions.github.com/v1alpha1", "EphemeralRunner", corev1.RestartPolicyNever): operators.Ends,
		podOf("v1", "Pod", corev1.RestartPolicyAlways):                                     operators.Ends,
	} {
		if got := operators.LifeOf(pod); got != want {
			t.Errorf("%s: got %d, want %d", pod.OwnerReferences[0].Kind, got, want)
		}
	}
}

func TestOnlyARunnerWithAJobIsAwaited(t *testing.T) {
	t.Parallel()
	const runner = `apiVersion: actions.github.com/v1alpha1, kind: EphemeralRunner, metadata: {namespace: shop, name: app}`
	pods := []*corev1.Pod{
		podOf("actions.github.com/v1alpha1", "EphemeralRunner", corev1.RestartPolicyNever),
		{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{"job.runner.gitlab.com/id": "17"}}},
		podOf("batch/v1", "Job", corev1.RestartPolicyNever),
	}

	for object, want := range map[string][]*corev1.Pod{runner: pods[1:2], runner + ", status: {jobRequestId: 5}": pods[:2]} {
		if got := operators.FindCIJobs(t.Context(), with(object), pods); !slices.Equal(got, want) {
			t.Errorf("%s: got %d jobs, want %d", object, len(got), len(want))
		}
	}
}

func TestAMigrationIsEitherRunningOrASetbackUntilItHasSucceeded(t *testing.T) {
	t.Parallel()
	const vm = `apiVersion: kubevirt.io/v1, kind: VirtualMachineInstance, metadata: {namespace: shop, name: app}, status: {migrationState: `
	launcher := podOf("kubevirt.io/v1", "VirtualMachineInstance", corev1.RestartPolicyNever)

	for state, want := range map[string]struct{ runs, failed bool }{
		"{}":                                 {},
		"{targetNode: w-2}":                  {runs: true},
		"{targetNode: w-2, completed: true}": {},
		"{targetNode: w-2, completed: true, failed: true, failureReason: aborted}": {failed: true},
	} {
		c := with(vm + state + "}")
		running := operators.FindMigration(t.Context(), c, launcher).Text
		setback := operators.NewEvictions(c).Judge(t.Context(), launcher).Setback

		if strings.Contains(running, "w-2") != want.runs || strings.Contains(setback, "aborted") != want.failed {
			t.Errorf("%s: %q, %q", state, running, setback)
		}
	}
}

func TestAnInstanceManagerWantsItsPodWhateverHasChangedInIt(t *testing.T) {
	t.Parallel()
	manager := with("apiVersion: longhorn.io/v1beta2, kind: InstanceManager, metadata: {generation: 7}").decode()[0]

	if wanted, known := operators.CountWantedPods(manager); wanted != 1 || !known {
		t.Errorf("it wants %d pods, known %t", wanted, known)
	}
}
