package verdict

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/provisioner/talos"
)

// EtcdAPI is the part of the Talos API that reports about etcd.
type EtcdAPI interface {
	EtcdMembers(ctx context.Context, host string) ([]talos.Member, error)
	EtcdStatus(ctx context.Context, host string) (talos.MemberStatus, error)
	EtcdAlarms(ctx context.Context, host string) ([]talos.Alarm, error)
}

// EtcdNode is a control plane.
type EtcdNode struct {
	Name, Host string
	API        EtcdAPI
}

// SurveyEtcd asks every control plane for its own view, and one of them for the members and alarms.
func SurveyEtcd(ctx context.Context, nodes []EtcdNode, parallel int, timeout time.Duration) Etcd {
	var (
		views = map[string]EtcdStatus{}
		mu    sync.Mutex
		group errgroup.Group
	)
	group.SetLimit(parallel)
	for _, n := range nodes {
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			status, err := n.API.EtcdStatus(ctx, n.Host)
			mu.Lock()
			defer mu.Unlock()
			views[n.Name] = EtcdStatus{MemberStatus: status, Err: err}
			return nil
		})
	}
	_ = group.Wait() // the functions return no error
	etcd := Etcd{Status: views, Err: errors.New("no control plane reports the status of its etcd")}
	for _, n := range nodes {
		if etcd.Status[n.Name].Err != nil {
			continue
		}
		if etcd.Members, etcd.Alarms, etcd.Err = etcdMembers(ctx, n, timeout); etcd.Err == nil {
			return etcd
		}
	}
	return etcd
}

func etcdMembers(ctx context.Context, n EtcdNode, timeout time.Duration) ([]talos.Member, []talos.Alarm, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	members, err := n.API.EtcdMembers(ctx, n.Host)
	if err != nil {
		return nil, nil, err
	}
	alarms, err := n.API.EtcdAlarms(ctx, n.Host)
	return members, alarms, err
}
