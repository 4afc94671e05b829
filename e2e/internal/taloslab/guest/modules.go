package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// loadModules loads what Talos' kernel has built in and Debian's has not, and then runs Talos' init.
// The files are numbered in the order of their dependencies.
func loadModules([]string) error {
	if os.Getpid() != 1 {
		return errors.New("only the kernel of a virtual machine can start this program as init")
	}
	modules, err := filepath.Glob("/modules/*.ko")
	if err != nil {
		return err
	}
	for _, file := range modules {
		module, err := os.ReadFile(file)
		if err == nil {
			err = unix.InitModule(module, "")
		}
		if err != nil {
			return fmt.Errorf("loading %s: %w", file, err)
		}
	}
	if err := startSecondCPU(); err != nil {
		return fmt.Errorf("starting the second CPU: %w", err)
	}
	return unix.Exec("/talos-init", os.Args, os.Environ())
}

// startSecondCPU ends the effect of maxcpus=1: see taloslab.KernelArgs.
func startSecondCPU() error {
	if err := os.MkdirAll("/sys", 0o750); err != nil {
		return err
	}
	if err := unix.Mount("sysfs", "/sys", "sysfs", 0, ""); err != nil {
		return err
	}
	return errors.Join(os.WriteFile("/sys/devices/system/cpu/cpu1/online", []byte("1"), 0o600), unix.Unmount("/sys", 0))
}
