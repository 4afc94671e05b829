package rotate

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"

	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

// fakeDriver needs some rollouts for each pass.
type fakeDriver struct {
	needed, left int
	stalePods    []string
	passes       []rotation.Pass
	stored       *rotation.Bundle
}

func (d *fakeDriver) BeginPass(state *rotation.State) {
	d.passes = append(d.passes, state.Pass)
	d.left = d.needed
}

func (d *fakeDriver) RunRollout(context.Context) (Progress, error) {
	d.left--
	return Progress{Done: d.left < 0, StalePods: d.stalePods}, nil
}

func (d *fakeDriver) StoreStage(_ context.Context, next *rotation.Bundle) error {
	d.stored = next
	return nil
}

func TestAStageIsOnlyStoredWhenThePassBeforeItIsDone(t *testing.T) {
	t.Parallel()
	generated, err := secrets.NewBundle(secrets.NewClock(), config.TalosVersionCurrent)
	if err != nil {
		t.Fatal(err)
	}
	begun, err := (&rotation.Bundle{Bundle: *generated}).Begin([]string{rotation.KubernetesCA}, time.Now())
	if err != nil {
		t.Fatal(err)
	}

	whole := &fakeDriver{needed: 2, stalePods: []string{"restarted by the pass"}}
	err = RunPasses(t.Context(), begun, whole)
	if err != nil || whole.stored.Rotation != nil || !slices.Equal(whole.passes, []rotation.Pass{rotation.Accept, rotation.Use, rotation.Drop}) {
		t.Errorf("a whole rotation ran the passes %v: %v", whole.passes, err)
	}

	endless := &fakeDriver{needed: maxRollouts}
	if err := RunPasses(t.Context(), begun, endless); !errors.Is(err, ErrDiffering) || endless.stored != nil {
		t.Errorf("a pass that never ends has stored the next stage: %v", err)
	}

	keeping := &fakeDriver{stalePods: []string{"db/db-0"}}
	paused, _ := errors.AsType[*PausedError](RunPasses(t.Context(), begun.KeepingPods(), keeping))
	if paused == nil || keeping.stored.Rotation.Pass != rotation.Use {
		t.Errorf("with stale pods, it has gone on to %+v", keeping.stored.Rotation)
	}
}
