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
	// First, because the kernel patches itself in a workqueue, which has time while the modules load.
	if err := initHashSecrets(); err != nil {
		return fmt.Errorf("initializing the network stack: %w", err)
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
