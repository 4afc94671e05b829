package main

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// initHashSecrets makes the first UDP and TCP connection of each address family, on the loopback interface. The kernel
// then draws the secrets of its hash tables, and patches that code out (net_get_random_once). This must happen while
// one CPU is online: see taloslab.KernelArgs. Package net would slow down each start of this program as runc.
func initHashSecrets() error {
	if err := setLoopbackUp(); err != nil {
		return fmt.Errorf("setting lo up: %w", err)
	}
	const discardPort = 9
	for family, address := range map[int]unix.Sockaddr{
		unix.AF_INET:  &unix.SockaddrInet4{Port: discardPort, Addr: [4]byte{127, 0, 0, 1}},
		unix.AF_INET6: &unix.SockaddrInet6{Port: discardPort, Addr: [16]byte{15: 1}},
	} {
		for _, kind := range []int{unix.SOCK_DGRAM, unix.SOCK_STREAM} {
			socket, err := unix.Socket(family, kind, 0)
			if err != nil {
				return err
			}
			// The SYN has used the secrets, so nothing needs to listen.
			err = unix.Connect(socket, address)
			_ = unix.Close(socket)
			if err != nil && !errors.Is(err, unix.ECONNREFUSED) {
				return fmt.Errorf("connecting a socket of family %d and type %d: %w", family, kind, err)
			}
		}
	}
	return nil
}

func setLoopbackUp() error {
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP | unix.IFF_LOOPBACK)
	return errors.Join(unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request), unix.Close(socket))
}

// startSecondCPU ends the effect of maxcpus=1.
func startSecondCPU() error {
	if err := os.MkdirAll("/sys", 0o750); err != nil {
		return err
	}
	if err := unix.Mount("sysfs", "/sys", "sysfs", 0, ""); err != nil {
		return err
	}
	return errors.Join(os.WriteFile("/sys/devices/system/cpu/cpu1/online", []byte("1"), 0o600), unix.Unmount("/sys", 0))
}
