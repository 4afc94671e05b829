package operators

import (
	"cmp"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

const (
	kubeVirtGroup = "kubevirt.io"
	kindInstance  = "VirtualMachineInstance"
	kindMachine   = "VirtualMachine"
)

// These types follow kubevirt, staging/src/kubevirt.io/api/core/v1/types.go.
type (
	machineInstance struct {
		Metadata metadata `json:"metadata"`
		Spec     struct {
			EvictionStrategy string `json:"evictionStrategy"`
		} `json:"spec"`
		Status struct {
			Conditions     []instanceCondition `json:"conditions"`
			MigrationState struct {
				TargetNode    string `json:"targetNode"`
				Completed     bool   `json:"completed"`
				Failed        bool   `json:"failed"`
				FailureReason string `json:"failureReason"`
			} `json:"migrationState"`
		} `json:"status"`
	}

	instanceCondition struct {
		Type   string                 `json:"type"`
		Status metav1.ConditionStatus `json:"status"`
		Reason string                 `json:"reason"`
	}

	kubeVirt struct {
		Spec struct {
			Configuration struct {
				EvictionStrategy string `json:"evictionStrategy"`
			} `json:"configuration"`
		} `json:"spec"`
	}
)

// WorkloadKind returns the kind that stands for the owners of pods. An instance is deleted when its VM shuts down, and the
// VirtualMachine of the same name creates the next one.
func WorkloadKind(owner schema.GroupVersionKind) schema.GroupVersionKind {
	if owner.Group == kubeVirtGroup && owner.Kind == kindInstance {
		owner.Kind = kindMachine
	}

	return owner
}

// CountWantedPods returns how many pods an operator's resource wants to run. known is false if only its pods tell that.
func CountWantedPods(owner *unstructured.Unstructured) (wanted int, known bool) {
	switch owner.GroupVersionKind().GroupKind() {
	case schema.GroupKind{Group: longhornGroup, Kind: "InstanceManager"}:
		return 1, true
	case schema.GroupKind{Group: kubeVirtGroup, Kind: kindMachine}:
		return countWantedLaunchers(owner), true
	}

	return 0, false
}

func countWantedLaunchers(owner *unstructured.Unstructured) int {
	strategy, _, _ := unstructured.NestedString(owner.Object, "spec", "runStrategy")
	running, _, _ := unstructured.NestedBool(owner.Object, "spec", "running")
	status, _, _ := unstructured.NestedString(owner.Object, "status", "printableStatus")

	runsAlways := running || strategy == "Always"
	mayRun := strategy != "" && strategy != "Halted" && status != "Stopped"
	if runsAlways || mayRun {
		return 1
	}

	return 0
}

// readKubeVirtRules follows kubevirt, pkg/virt-api/webhooks/validating-webhook/admitters/pod-eviction-admitter.go.
func readKubeVirtRules(ctx context.Context, c Cluster) (evictionRule, error) {
	installations, err := list[kubeVirt](ctx, c, Query{Group: kubeVirtGroup, Kind: "KubeVirt"})
	if err != nil {
		return nil, err
	}
	instances, err := list[machineInstance](ctx, c, Query{Group: kubeVirtGroup, Kind: kindInstance})
	if err != nil {
		return nil, err
	}

	evictions := map[metadata]Eviction{}
	for _, instance := range instances {
		if instance.Spec.EvictionStrategy == "" && len(installations) > 0 {
			instance.Spec.EvictionStrategy = installations[0].Spec.Configuration.EvictionStrategy
		}
		eviction := instance.judgeEviction()
		eviction.Setback = instance.describeFailedMigration()
		evictions[instance.Metadata] = eviction
	}

	return func(pod *corev1.Pod, owner string) Eviction {
		return evictions[metadata{Namespace: pod.Namespace, Name: owner}]
	}, nil
}

func findMachineMigration(ctx context.Context, c Cluster, pod *corev1.Pod, owner string) Migration {
	// After an error, the drain only gets no more time.
	instances, _ := list[machineInstance](ctx, c, Query{Group: kubeVirtGroup, Kind: kindInstance, Namespace: pod.Namespace})
	for _, instance := range instances {
		state := instance.Status.MigrationState
		isRunning := state.TargetNode != "" && !state.Completed && !state.Failed
		if instance.Metadata.Name == owner && isRunning {
			return Migration{Text: "KubeVirt's VM " + instance.Metadata.String() + " is migrating to " + state.TargetNode, Left: 1}
		}
	}

	return Migration{}
}

func (m machineInstance) describeFailedMigration() string {
	state := m.Status.MigrationState
	if !state.Failed {
		return ""
	}

	return "the last migration of KubeVirt's VM " + m.Metadata.String() + " has failed (" +
		cmp.Or(state.FailureReason, "see its events") + "): remove that cause, or stop the VM"
}

func (m machineInstance) judgeEviction() Eviction {
	i := slices.IndexFunc(m.Status.Conditions, func(c instanceCondition) bool {
		return c.Type == "LiveMigratable" && c.Status == metav1.ConditionFalse
	})

	switch m.Spec.EvictionStrategy {
	case "External":
		return Eviction{}
	case "LiveMigrateIfPossible":
		return Eviction{ShutsDown: i >= 0}
	case "LiveMigrate":
		if i < 0 {
			return Eviction{}
		}

		return Eviction{Never: "KubeVirt's VM " + m.Metadata.String() + " must migrate, but cannot (" + m.Status.Conditions[i].Reason +
			"): stop it, or restart it with evictionStrategy: LiveMigrateIfPossible to accept its shutdown"}
	}

	return Eviction{ShutsDown: true}
}
