package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
)

const realRunc = "/usr/libexec/runc"

// frequentSnapshots keeps a restarted etcd from replaying the joins of its members. etcd 3.7.1 would take a join that it had
// refused for a peer (applyConfChange in etcdserver/server.go), and the TLS handshakes with that one take half a core.
const frequentSnapshots = "ETCD_SNAPSHOT_COUNT=200"

// wrapRunc fits the bundle of a new container to a node without cgroup controllers and without
// privileges on the host, and then runs the real runc.
func wrapRunc(args []string) error {
	if i := slices.Index(args, "--bundle"); i >= 0 && i+1 < len(args) {
		if err := editBundle(filepath.Join(args[i+1], "config.json")); err != nil {
			return fmt.Errorf("editing the bundle %s: %w", args[i+1], err)
		}
	}
	return unix.Exec(realRunc, append([]string{realRunc}, args...), os.Environ())
}

func editBundle(file string) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var spec specs.Spec
	if err := json.Unmarshal(data, &spec); err != nil {
		return err
	}
	spec.Linux.Resources, spec.Process.OOMScoreAdj, spec.Process.Rlimits = nil, nil, nil
	// Dozens of mostly idle Go programs share the host. With more processors, each spends much of its time waking its own threads.
	spec.Process.Env = append(spec.Process.Env, "GOMAXPROCS=1")
	if strings.HasSuffix(spec.Process.Args[0], "/etcd") {
		spec.Process.Env = append(spec.Process.Env, frequentSnapshots)
	}
	if strings.HasSuffix(spec.Process.Args[0], "/kubelet") {
		spec.Mounts = shareKernelFiles(spec.Mounts)
	}
	if data, err = json.Marshal(spec); err != nil {
		return err
	}
	return os.WriteFile(file, data, 0o644)
}

// shareKernelFiles gives the kubelet the node's own /proc, /sys and /dev, with its boot ID and its
// copies of the sysctls. The binds are private, or each restart of the kubelet would double the mounts.
func shareKernelFiles(mounts []specs.Mount) []specs.Mount {
	var shared []specs.Mount
	for _, tree := range []string{"/proc", "/sys", "/dev"} {
		mounts = slices.DeleteFunc(mounts, func(m specs.Mount) bool { return strings.HasPrefix(m.Destination+"/", tree+"/") })
		shared = append(shared, specs.Mount{Type: "bind", Source: tree, Destination: tree, Options: []string{"rbind", "rprivate"}})
	}
	return append(shared, mounts...)
}
