package cluster

import (
	"errors"
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/api"
)

func TestAnUpgradeOfKubernetesRefusesWhatNeedsARebootOrADrain(t *testing.T) {
	t.Parallel()
	for flag, request := range map[string]api.UpgradeRequest{
		"--method pxe": {Method: MethodPXE}, "--api": {API: "legacy"}, "--no-drain": {NoDrain: true},
		"--bmc-rescue": {BMCRescue: true}, "--powercycle": {PowerCycle: true}, "--running-kubernetes": {KubernetesVersion: "v1.35.0"},
	} {
		u := &Upgrade{Options: Options{Request: request}}
		if err := u.checkKubernetesFlags(); err == nil || !strings.HasPrefix(err.Error(), flag+":") {
			t.Errorf("%s: %v", flag, err)
		}
	}
	if _, err := (api.UpgradeRequest{To: "v1.14.1", ToKubernetes: "v1.36.3"}).Kind(); !errors.Is(err, api.ErrInvalid) {
		t.Errorf("--to: %v", err)
	}
	if err := (&Upgrade{Options: Options{Request: api.UpgradeRequest{Method: MethodDisk, Stops: true, NoHealth: true}}}).checkKubernetesFlags(); err != nil {
		t.Errorf("what fits is refused: %v", err)
	}
}
