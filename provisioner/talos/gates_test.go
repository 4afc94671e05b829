package talos

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
)

func TestTheOptionsOfComponentsAreReadFromBothFormsOfAConfig(t *testing.T) {
	t.Parallel()
	for text, gates := range map[string]map[string]bool{
		"version: v1alpha1\nmachine: {type: controlplane}\ncluster: {apiServer: {extraArgs: {mine: a}}, proxy: {image: p, extraArgs: {feature-gates: A=true}}}": nil,
		"apiVersion: v1alpha1\nkind: KubeAPIServerConfig\nextraArgs: {mine: a}\n---\n" +
			"apiVersion: v1alpha1\nkind: KubeProxyConfig\nimage: p\nextraArgs: {feature-gates: A=true}\nconfig: {featureGates: {B: true, C: false}}": {"B": true, "C": false},
	} {
		cfg, err := configloader.NewFromBytes([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		args := []string{"kube-apiserver", "--mine=a", "--cloud-provider=external"}
		got := map[Component]ComponentSpec{APIServer: {Args: args}}
		addConfigured(got, cfg)
		want := map[Component]ComponentSpec{
			APIServer: {Args: args, TalosFlags: []string{"cloud-provider"}},
			Proxy:     {Image: "p", Args: []string{"--feature-gates=A=true"}, FeatureGates: gates},
		}
		if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", text, diff)
		}
	}
}
