package kubernetes_test

import (
	"errors"
	"net"
	"net/http/httptest"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

func pathTo(name string, listener net.Listener) workloads.ProbePath {
	return workloads.ProbePath{Name: name, Host: "127.0.0.1", Port: listener.Addr().(*net.TCPAddr).Port} //nolint:forcetypeassert // it is TCP
}

func TestTheProbePodTellsAClosedPortFromALostPacket(t *testing.T) {
	t.Parallel()
	needs.Program(t, "perl")

	l := newLab(t, "127.0.0.1")
	l.StartControllers(t)

	server := httptest.NewTLSServer(nil)
	defer server.Close()

	silent, closed := httptest.NewUnstartedServer(nil), httptest.NewUnstartedServer(nil)
	defer silent.Close()

	paths := []workloads.ProbePath{pathTo("open", server.Listener), pathTo("silent", silent.Listener), pathTo("closed", closed.Listener)}
	closed.Close()

	got, _ := errors.AsType[workloads.ProbePathErrors](l.runScript(t, workloads.ProbePod{HostNetwork: true, Paths: paths}, ""))
	want := map[string]error{"silent": workloads.ErrStalled, "closed": workloads.ErrClosed}

	if diff := cmp.Diff(want, map[string]error(got), cmpopts.EquateErrors()); diff != "" {
		t.Error(diff)
	}
}

var nodeChanges = map[string]func(rack){
	"a workload is stranded when its last node loses its label": func(r rack) {
		r.deploy("Deployment", 2)

		removal := workloads.MarksChange{Before: workloads.NodeMarks{Labels: map[string]string{"rack": r.space}}}
		taint := workloads.MarksChange{After: workloads.NodeMarks{Taints: map[string]string{"gpu": "NoSchedule"}}}
		changes := map[string]workloads.MarksChange{r.first: removal, r.space + "-b": taint}

		r.cordon(r.space + "-c")
		r.wantStranded(changes, 0)

		changes[r.space+"-c"] = removal
		r.wantStranded(changes, 1)
	},
	"the plan of a drain says that a workload without a node will not come back": func(r rack) {
		r.deployOnFirst("Deployment", 2)

		for _, suffix := range []string{"-a", "-b", "-c"} {
			r.patchPath("/api/v1/nodes/"+r.space+suffix, `{"metadata": {"labels": {"rack": null}}}`)
		}

		got, err := r.api.FindDowntime(r.t.Context(), []string{r.first})
		if err != nil || len(got.Stranded) != 1 || len(got.Pinned) > 0 {
			r.t.Errorf("got %+v, %v", got, err)
		}
	},
	"only a port with a Ready pod is in use": func(r rack) {
		r.post(r.t, "/api/v1/namespaces/"+r.space+"/services", `{"metadata": {"name": "web"},
			"spec": {"type": "NodePort", "externalTrafficPolicy": "Local", "ports": [{"port": 80, "nodePort": 30080}]}}`)
		r.wantPorts(r.first, nil)

		r.post(r.t, "/apis/discovery.k8s.io/v1/namespaces/"+r.space+"/endpointslices", `{"addressType": "IPv4",
			"metadata": {"name": "web", "labels": {"kubernetes.io/service-name": "web"}}, "endpoints": [{"addresses": ["192.0.2.1"], "nodeName": %q}]}`, r.first)
		r.wantPorts(r.first, []workloads.Port{{Number: 30080, Owner: "Service " + r.space + "/web", IsNodePort: true}})
		r.wantPorts(r.space+"-b", nil)
	},
}

func (r rack) wantStranded(changes map[string]workloads.MarksChange, want int) {
	r.t.Helper()

	if got, err := r.api.FindStranded(r.t.Context(), changes); err != nil || len(got) != want {
		r.t.Errorf("got %v and %v, want %d workloads", got, err, want)
	}
}

func (r rack) wantPorts(node string, want []workloads.Port) {
	r.t.Helper()

	got, err := r.api.ListPorts(r.t.Context(), node)
	must(r.t, err)

	if diff := cmp.Diff(want, got); diff != "" {
		r.t.Error(diff)
	}
}
