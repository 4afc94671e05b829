package talos_test

import (
	"context"
	"errors"
	"path"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/talos-provision/provision/provisioner/talos"
)

// procFS has the processes 1 to 40 in one mount namespace. Only 1 sees all mounts, and the others are in a chroot.
type procFS struct {
	machine.UnimplementedMachineServiceServer
	// unreadable means that the links of process 40 cannot be read, and exits that this is because it has exited.
	unreadable, exits bool
	// slowInit, if set, holds the answers about process 1 until process 40 is asked for.
	slowInit chan struct{}
	listed   atomic.Bool
}

func (p *procFS) Processes(context.Context, *emptypb.Empty) (*machine.ProcessesResponse, error) {
	list := &machine.Process{}
	for pid := range int32(40) {
		list.Processes = append(list.Processes, &machine.ProcessInfo{Pid: pid + 1, Command: "app"})
	}
	if p.listed.Swap(true) && p.exits {
		list.Processes = list.GetProcesses()[:39]
	}
	return &machine.ProcessesResponse{Messages: []*machine.Process{list}}, nil
}

func (p *procFS) List(r *machine.ListRequest, stream machine.MachineService_ListServer) error {
	switch root := r.GetRoot(); {
	case root == "/proc/1/ns" && p.slowInit != nil:
		select {
		case <-p.slowInit:
		case <-stream.Context().Done():
		}
	case root == "/proc/40/fd" && p.slowInit != nil:
		close(p.slowInit)
	case root == "/proc/40/fd" && p.unreadable:
		return stream.Send(&machine.FileInfo{Name: root + "/3", Error: "readlink: permission denied"})
	}
	if path.Base(r.GetRoot()) == "fd" {
		return stream.Send(&machine.FileInfo{Name: r.GetRoot() + "/3", Error: "readlink: no such file or directory"})
	}
	return stream.Send(&machine.FileInfo{Name: r.GetRoot() + "/mnt", Link: "mnt:[1]"})
}

func (p *procFS) Read(r *machine.ReadRequest, stream machine.MachineService_ReadServer) error {
	text := "20 1 7:0 / / ro - squashfs none ro\n"
	switch file := r.GetPath(); {
	case file == "/proc/1/mountinfo":
		text += "21 20 0:5 /sdb /pv/pod rw - devtmpfs devtmpfs rw\n"
	case file == "/sys/block/loop2/loop/backing_file":
		text = "/pv/pod\n"
	case path.Base(file) != "mountinfo":
		return status.Error(codes.NotFound, "no such file or directory")
	}
	return stream.Send(&common.Data{Bytes: []byte(text)})
}

func usageWith(t *testing.T, node *fake) ([]talos.DiskUsage, error) {
	t.Helper()
	node.ca, node.resources = newCA(t), append(node.resources, block.NewDisk(block.NamespaceName, "sdb"))
	for _, name := range []string{"sdb", "loop2", "loop3"} {
		node.resources = append(node.resources, block.NewDevice(block.NamespaceName, name))
	}
	return adminOf(t, node.ca, node.start(t)).DiskUsage(t.Context(), "127.0.0.1")
}

func TestTheBlockVolumeOfAPodIsInUse(t *testing.T) {
	t.Parallel()
	usage, err := usageWith(t, &fake{machine: &procFS{slowInit: make(chan struct{})}})
	if err != nil || !slices.Equal(usage[0].Mounts, []string{"/pv/pod"}) || !slices.Equal(usage[0].Processes, []string{"loop device /dev/loop2"}) {
		t.Errorf("got %+v: %v", usage, err)
	}
}

func TestI14WhatCannotBeReadIsNotTakenForUnused(t *testing.T) {
	t.Parallel()
	if _, err := usageWith(t, &fake{machine: &procFS{unreadable: true}}); err == nil {
		t.Error("a process with unreadable files is no error")
	}
	if _, err := usageWith(t, &fake{}); !errors.Is(err, talos.ErrNotSupported) {
		t.Errorf("without a list of processes: %v", err)
	}
	if _, err := usageWith(t, &fake{machine: &procFS{}, denied: []string{block.DeviceType}}); !errors.Is(err, talos.ErrNotAuthorized) {
		t.Errorf("without a list of devices: %v", err)
	}
	usage, err := usageWith(t, &fake{machine: &procFS{unreadable: true, exits: true}})
	if want := []talos.Signature{{Device: "/dev/sdb"}}; err != nil || !slices.Equal(usage[0].Signatures, want) {
		t.Errorf("a process has exited, and the disk was never probed: got %+v: %v", usage, err)
	}
}
