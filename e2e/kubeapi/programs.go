package kubeapi

import (
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strconv"
)

// startEtcd runs an etcd with one member. It does not wait for the disk, because its data is thrown
// away afterwards.
func startEtcd(program string, o Options, port, peerPort int) (*process, error) {
	url := "http://" + net.JoinHostPort(o.Address, strconv.Itoa(port))
	peer := "http://" + net.JoinHostPort(o.Address, strconv.Itoa(peerPort))
	return start(o.Dir, program,
		"--data-dir", filepath.Join(o.Dir, "etcd"),
		"--listen-client-urls", url, "--advertise-client-urls", url,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
		"--initial-cluster", "default="+peer,
		"--unsafe-no-fsync",
	)
}

// startServer runs kube-apiserver with the minimum that it needs, or with the settings of a machine config.
func startServer(program string, o Options, etcd int) (*process, error) {
	file := func(name string) string { return filepath.Join(o.Dir, name) }
	args := []string{
		"--etcd-servers", "http://" + net.JoinHostPort(o.Address, strconv.Itoa(etcd)),
		"--bind-address", o.Address, "--secure-port", strconv.Itoa(o.Port),
		// Without it, the server looks for the default route, and exits on a host that has none.
		"--advertise-address", o.Address,
		// There are no other machines that need to find the server.
		"--endpoint-reconciler-type", "none", "--external-hostname", "localhost",
		"--service-cluster-ip-range", "10.96.0.0/24",
		"--tls-cert-file", file(fileServer), "--tls-private-key-file", file(fileServerKey),
		"--allow-privileged",
		// There is no controller here that creates service accounts or removes the taint from a new
		// node.
		"--disable-admission-plugins", "ServiceAccount,TaintNodesByCondition",
		"--enable-admission-plugins", "NodeRestriction", // as on Talos
		"--enable-priority-and-fairness=false",
	}
	if o.egress != "" {
		args = append(args, "--egress-selector-config-file", o.egress)
	}
	access := flags{
		"client-ca-file": {file(fileAuthority)}, "authorization-mode": {"RBAC"}, "service-account-issuer": {"https://kubernetes.default.svc"},
		"service-account-key-file": {file(fileAccountKey)}, "service-account-signing-key-file": {file(fileAccountKey)},
	}
	if o.MachineConfig != nil {
		var err error
		if access, err = talosFlags(o.MachineConfig, o.Dir); err != nil {
			return nil, err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(access)) {
		for _, value := range access[name] {
			args = append(args, "--"+name+"="+value)
		}
	}
	return start(o.Dir, program, args...)
}
