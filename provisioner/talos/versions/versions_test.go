package versions_test

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/versions"
)

const kubelet, server, scheduler, proxy, etcd = talos.Kubelet, talos.APIServer, talos.Scheduler, talos.Proxy, versions.Etcd

type broken map[talos.Component][]versions.Rule

func running(servers ...string) versions.Cluster { return versions.Cluster{APIServers: servers} }

func replacing(image string) versions.Cluster {
	return versions.Cluster{Replaced: versions.Images{kubelet: image}}
}

func TestEachRuleRefusesOnlyBeyondItsLimit(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		talos   string
		images  versions.Images
		cluster versions.Cluster
		want    broken
	}{
		"variants":                 {"v1.13.9", versions.Images{kubelet: "r:5000/k:v1.36.3-fat@sha256:00"}, replacing("k:v1.36.3-slim"), nil},
		"a digest alone":           {"v1.13.9", versions.Images{server: "r:5000/a@sha256:00"}, running(), broken{server: {versions.Untagged}}},
		"a tag without v":          {"v1.13.9", versions.Images{server: "a:1.36.3"}, running(), broken{server: {versions.Untagged}}},
		"a future Talos":           {"v1.99.0", versions.Images{kubelet: "v1.36.3"}, running(), broken{kubelet: {versions.UnknownTalos}}},
		"too new for Talos":        {"v1.13.9", versions.Images{kubelet: "v1.36.3", server: "a:v1.37.0"}, running(), broken{server: {versions.Unsupported}}},
		"the oldest components":    {"", versions.Images{kubelet: "v1.33.0", proxy: "v1.33.0", scheduler: "v1.35.0", server: "v1.36.0"}, running(), nil},
		"older ones":               {"", versions.Images{kubelet: "v1.32.9", scheduler: "v1.34.9", server: "v1.36.0"}, running(), broken{kubelet: {versions.Behind}, scheduler: {versions.Behind}}},
		"an old API server":        {"", versions.Images{kubelet: "v1.35.0", server: "v1.33.0"}, running("v1.35.0"), broken{kubelet: {versions.FarAhead}, server: {versions.Behind}}},
		"amid an upgrade":          {"", versions.Images{kubelet: "v1.36.0"}, running("v1.36.0", "v1.35.4"), broken{kubelet: {versions.Ahead}}},
		"a newer patch":            {"", versions.Images{kubelet: "v1.36.4"}, running("v1.36.0", ""), nil},
		"a downgrade":              {"", versions.Images{kubelet: "v1.36.2"}, replacing("v1.36.3"), broken{kubelet: {versions.Downgrade}}},
		"from a pre-release":       {"", versions.Images{kubelet: "v1.36.3"}, replacing("k:v1.36.0-rc.1-fat"), broken{kubelet: {versions.NoRelease}}},
		"etcd 3.7 on 1.13":         {"v1.13.9", versions.Images{etcd: "e:3.7.1"}, running(), broken{etcd: {versions.EtcdFlags}}},
		"etcd 3.5 on 1.14":         {"v1.14.1", versions.Images{etcd: "e:v3.5.21"}, running(), broken{etcd: {versions.EtcdFlags}}},
		"the bundled etcd":         {"v1.13.9", versions.Images{etcd: ""}, versions.Cluster{EtcdStorage: 6}, nil},
		"bundled, and newer data":  {"v1.13.9", versions.Images{etcd: ""}, versions.Cluster{EtcdStorage: 7}, broken{etcd: {versions.EtcdDowngrade}}},
		"etcd by its digest":       {"v1.13.9", versions.Images{etcd: "e@sha256:00"}, versions.Cluster{EtcdStorage: 7}, nil},
		"etcd with a build number": {"v1.14.1", versions.Images{etcd: "e:20260101"}, versions.Cluster{EtcdStorage: 7}, nil},
	} {
		for _, images := range []versions.Images{tt.images, withoutNames(tt.images)} {
			var got broken
			for _, f := range versions.Check(versions.Node{Talos: tt.talos, Images: images}, tt.cluster) {
				if got == nil {
					got = broken{}
				}
				got[f.Component] = append(got[f.Component], f.Rule)
			}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("%s, %v (-want +got):\n%s", name, images, diff)
			}
		}
	}
}

func withoutNames(images versions.Images) versions.Images {
	tags := versions.Tags(images)
	for c, image := range images {
		if talos.ImageVersion(image) == "" && versions.Of(image) != "" { // a bare version
			tags[c] = image
		}
	}
	return tags
}

func ExampleCheck() {
	fmt.Println(versions.Check(versions.Node{Talos: "v1.13.9", Images: versions.Images{kubelet: "ghcr.io/siderolabs/kubelet:v1.37.0-fat"}}, versions.Cluster{}))
	// Output: [kubelet 1.37.0: Talos 1.13 supports Kubernetes 1.31 to 1.36, so it is too new]
}
