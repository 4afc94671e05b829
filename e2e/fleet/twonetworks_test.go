package fleet

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/cluster"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"google.golang.org/grpc/codes"
)

// firstVerdict returns the first line of a health check about a condition that is not met, or else its last line.
func (f *Fleet) firstVerdict(t *testing.T, info *cluster.ClusterInfo) (last string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stream, err := f.admin(t, f.Machines()[0]).ClusterHealthCheck(ctx, time.Minute, info)
	if err != nil {
		t.Fatal(err)
	}
	for line, err := stream.Recv(); err == nil; line, err = stream.Recv() {
		last = line.GetMessage()
		if strings.HasPrefix(last, "waiting") && !strings.HasSuffix(last, "...") && !strings.HasSuffix(last, "OK") {
			break
		}
	}
	return last
}

const allChecksPass = "waiting for all k8s nodes to report schedulable: OK"

func TestEtcdOnASecondNetworkIsOnlyFoundThere(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"v1.13.9", "v1.14.1"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			f := startReady(t, Config{TwoNetworks: true, TalosVersion: version}, 1, 0)
			m := f.Machines()[0]
			if _, err := f.admin(t, m).EtcdMemberList(t.Context(), &machine.EtcdMemberListRequest{}); client.StatusCode(err) != codes.DeadlineExceeded {
				t.Errorf("the members by way of the API server's address: %v", err)
			}
			list, err := f.admin(t, m).EtcdMemberList(t.Context(), &machine.EtcdMemberListRequest{QueryLocal: true})
			if err != nil || list.GetMessages()[0].GetMembers()[0].GetPeerUrls()[0] != fmt.Sprintf("https://%s:2380", m.SecondIP()) {
				t.Errorf("the local members are %v, %v", list, err)
			}
			want := fmt.Sprintf(`etcd member ips ["%s"] are not subset of control plane node ips ["%s"]`, m.SecondIP(), m.IP)
			if got := f.firstVerdict(t, &cluster.ClusterInfo{ControlPlaneNodes: []string{m.IP.String()}}); !strings.HasSuffix(got, want) {
				t.Errorf("with a list: %s", got)
			}
			if got := f.firstVerdict(t, nil); got != allChecksPass {
				t.Errorf("with discovery: %s", got)
			}
		})
	}
}

func TestTheKubeletRegistersAnAddressOfItsValidSubnets(t *testing.T) {
	t.Parallel()
	f := startReady(t, Config{TwoNetworks: true}, 1, 1)
	first, m := f.Machines()[0], f.Machines()[1]
	f.applyNow(t, m, patched(t, m, fmt.Sprintf(`machine: {kubelet: {nodeIP: {validSubnets: [%s]}}}`, f.SecondNetwork())))
	if got := f.Clusters()[0].Nodes[1].NodeIP; got != m.SecondIP().String() {
		t.Errorf("the Node is at %s, want %s", got, m.SecondIP())
	}
	if got := f.firstVerdict(t, nil); got != allChecksPass {
		t.Errorf("with discovery: %s", got)
	}
	got := f.firstVerdict(t, &cluster.ClusterInfo{ControlPlaneNodes: []string{first.SecondIP().String()}, WorkerNodes: []string{m.SecondIP().String()}})
	if want := fmt.Sprintf(`can't find expected node with IPs ["%s"]`, first.SecondIP()); !strings.HasSuffix(got, want) {
		t.Errorf("with a list: %s", got)
	}
}

func TestTheHealthCheckWaitsForAnApproverOfKubeletCertificates(t *testing.T) {
	t.Parallel()
	for approver, want := range map[bool]string{true: allChecksPass, false: "waiting for no diagnostics: active diagnostics: "} {
		f := startReady(t, Config{CSRApprover: approver}, 1, 0)
		m := f.Machines()[0]
		f.applyNow(t, m, patched(t, m, `machine: {kubelet: {extraArgs: {rotate-server-certificates: "true"}}}`))
		if got := f.firstVerdict(t, nil); !strings.HasPrefix(got, want) {
			t.Errorf("approver %t: %s", approver, got)
		}
	}
}
