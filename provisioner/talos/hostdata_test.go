package talos_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc"
)

// unlistable is a node whose List fails with the error of lstat (Talos: Walker in pkg/archiver/walker.go).
type unlistable struct {
	machine.UnimplementedMachineServiceServer
	cause string
}

func (u unlistable) List(req *machine.ListRequest, _ grpc.ServerStreamingServer[machine.FileInfo]) error {
	return errors.New("lstat " + req.GetRoot() + ": " + u.cause)
}

func TestI14AFailedDiskMayHaveAnyHostDataAndCanStillBeWiped(t *testing.T) {
	t.Parallel()
	for cause, want := range map[string][]string{"input/output error": {"/var"}, "too many open files": nil} {
		ca := newCA(t)
		node := &fake{ca: ca, machine: unlistable{cause: cause}}
		if found, err := adminOf(t, ca, node.start(t)).HostData(t.Context(), "127.0.0.1"); !slices.Equal(found, want) || (err == nil) != (want != nil) {
			t.Errorf("%s: %q, %v", cause, found, err)
		}
	}
}
