package talosnode

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strconv"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	etcdconfig "github.com/siderolabs/talos/pkg/machinery/config/types/etcd"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// invalidDowngrade is the last line of an etcd that is older than its data (etcd: MustDetectDowngrade in
// server/etcdserver/version/downgrade.go).
const invalidDowngrade = "invalid downgrade; server version is lower than determined cluster version"

// unknownFlag is that of etcd 3.7, which has removed the experimental flags that Talos passes up to 1.13
// (Talos: internal/app/machined/pkg/system/services/etcd.go; etcd: server/embed/config.go).
const unknownFlag = "flag provided but not defined: -experimental-compact-hash-check-enabled"

var etcdTag = regexp.MustCompile(`:v?3\.(\d+)\.`)

// etcdMinor returns the minor version of the etcd 3 that this boot starts (Talos: DefaultEtcdVersion in
// pkg/machinery/constants).
func (s *system) etcdMinor() int {
	// Without a pin, Image returns the default of the newest Talos.
	if image := s.etcdImage(); image != etcdconfig.NewEtcdMemberConfigV1Alpha1().Image() {
		if tag := etcdTag.FindStringSubmatch(image); tag != nil {
			minor, _ := strconv.Atoi(tag[1]) // it has only digits
			return minor
		}
	}
	switch talos, _ := minorOf(s.version); { // the version was checked at the start
	case talos >= 14:
		return 7
	case talos >= 11:
		return 6
	}
	return 5
}

// startsEtcd notes which etcd the peer runs in this boot, and returns why that exits at once, or "". The
// caller holds the cluster's lock.
func (p *peer) startsEtcd(minor int) (crash string) {
	if p.etcdMinor = minor; p.etcd == 0 {
		p.etcdStorage = 0
	}
	switch talos, _ := minorOf(p.version); {
	case minor >= 7 && talos < 14:
		return unknownFlag
	case minor < p.etcdStorage:
		return invalidDowngrade
	}
	return ""
}

// migrateEtcd raises the storage version when all members run a newer etcd. A downgrade keeps it down, and
// ends when all run its target (etcd: server/etcdserver/version/monitor.go). The caller holds the lock.
func (c *cluster) migrateEtcd() {
	lowest, highest := 0, 0
	for _, p := range c.sorted {
		if p.etcd == 0 {
			continue
		}
		if !p.serves {
			return
		}
		lowest, highest = min(cmp.Or(lowest, p.etcdMinor), p.etcdMinor), max(highest, p.etcdMinor)
	}
	for _, p := range c.sorted {
		if p.etcd != 0 {
			p.etcdStorage = cmp.Or(c.etcdDowngrade, lowest)
		}
	}
	if highest == c.etcdDowngrade {
		c.etcdDowngrade = 0
	}
}

// EtcdDowngradeEnable takes the storage of all members back by one minor version (etcd: allowedDowngradeVersion).
func (s *machineService) EtcdDowngradeEnable(_ context.Context, req *machine.EtcdDowngradeEnableRequest) (*machine.EtcdDowngradeEnableResponse, error) {
	err := s.system.needEtcd("etcd downgrade enable")
	if err != nil {
		return nil, err
	}
	var from int
	s.system.cluster.change(func() {
		if from = s.system.self.etcdStorage; req.GetVersion() != fmt.Sprintf("3.%d", from-1) {
			err = status.Error(codes.Unknown, "failed to query etcd status: etcdserver: invalid downgrade target version")
			return
		}
		s.system.cluster.etcdDowngrade = from - 1
	})
	if err != nil {
		return nil, err
	}
	downgrade := &machine.EtcdClusterDowngrade{ClusterVersion: fmt.Sprintf("3.%d", from)}
	return &machine.EtcdDowngradeEnableResponse{Messages: []*machine.EtcdDowngradeEnable{{ClusterDowngrade: downgrade}}}, nil
}
