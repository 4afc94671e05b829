package talosnode_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	talosconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"

	"github.com/talos-provision/provision/e2e/talosnode"
)

func patchedConfig(t *testing.T, config []byte, text string) []byte {
	t.Helper()
	patch, err := configpatcher.LoadPatch([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	out, err := configpatcher.Apply(configpatcher.WithBytes(config), []configpatcher.Patch{patch})
	if err != nil {
		t.Fatal(err)
	}
	data, err := out.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestTheAPIServerFailsWithoutTheDocumentsThatItNeeds(t *testing.T) {
	t.Parallel()
	const head = "---\napiVersion: v1alpha1\nkind: "
	for i, patch := range []string{
		head + "KubeAuthenticationConfig\n$patch: delete\n",
		head + "KubeAuthorizerConfig\nname: node\n$patch: delete\n" + head + "KubeAuthorizerConfig\nname: rbac\n$patch: delete\n",
		head + "KubeAuthenticationConfig\nconfiguration: {anonymous: {enabled: false}}\n",
	} {
		pki := newPKI(t, generate.WithVersionContract(talosconfig.TalosVersion1_14))
		sound := pki.config(t, controlPlane)
		disk := talosnode.NewDisk(talosnode.DiskState{Device: "/dev/vda", Version: "v1.14.1", MachineConfig: sound}, nil)
		c := pki.admin(t, booted(t, talosnode.Config{Address: fmt.Sprintf("127.30.59.%d:0", i+1), Version: "v1.14.1", Disk: disk, FromDisk: true}))
		eventually(t, "the bootstrap", func(ctx context.Context) bool { return bootstrap(ctx, c) == nil })
		eventually(t, "the node is ready", runs(c, true))

		tryConfig(t, c, patchedConfig(t, sound, patch), time.Hour)
		eventually(t, "the API server is not ready with "+patch, func(ctx context.Context) bool {
			status, err := machineStatus(ctx, c)
			pods, _ := safe.StateListAll[*k8s.StaticPodStatus](ctx, c.COSI)
			return err == nil && pods.Len() == 3 && slices.ContainsFunc(status.Status.UnmetConditions, func(u runtime.UnmetCondition) bool { return u.Name == "staticPods" })
		})
	}
}
