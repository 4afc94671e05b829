//go:build !linux

package main

import (
	"context"
	"errors"
	"io"
	"net/netip"
)

func dropPackets(context.Context, netip.AddrPort) (io.Closer, error) {
	return nil, errors.New("a silent server needs Linux")
}
