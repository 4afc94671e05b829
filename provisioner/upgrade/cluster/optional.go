package cluster

import (
	"context"
	"errors"
	"time"
)

// The calls of this file are not part of upgrade.Talos, to which no method may be added. talos.Admin has them all.

// clientAs returns the client for the node at an address, if it has the methods of T.
func clientAs[T any](t talosNodes, host string) (T, error) {
	admin, err := t.admin(host)
	client, able := admin.(T)
	if err == nil && !able {
		err = errors.ErrUnsupported
	}
	return client, err
}

type prober interface {
	ProbeRegistries(ctx context.Context, host string, timeout time.Duration) (map[string]error, error)
	ProbeResolver(ctx context.Context, host string, timeout time.Duration) error
}

func (t talosNodes) ProbeRegistries(ctx context.Context, host string, timeout time.Duration) (map[string]error, error) {
	client, err := clientAs[prober](t, host)
	if err != nil {
		return nil, err
	}
	return client.ProbeRegistries(ctx, host, timeout)
}

func (t talosNodes) ProbeResolver(ctx context.Context, host string, timeout time.Duration) error {
	client, err := clientAs[prober](t, host)
	if err != nil {
		return err
	}
	return client.ProbeResolver(ctx, host, timeout)
}

type etcdKeeper interface {
	EtcdDefragment(ctx context.Context, host string) error
	EtcdDisarm(ctx context.Context, host string) error
}

func (t talosNodes) EtcdDefragment(ctx context.Context, host string) error {
	client, err := clientAs[etcdKeeper](t, host)
	if err != nil {
		return err
	}
	return client.EtcdDefragment(ctx, host)
}

func (t talosNodes) EtcdDisarm(ctx context.Context, host string) error {
	client, err := clientAs[etcdKeeper](t, host)
	if err != nil {
		return err
	}
	return client.EtcdDisarm(ctx, host)
}
