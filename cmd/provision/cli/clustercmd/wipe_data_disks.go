package clustercmd

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/state/store"
)

const wipeDataDisksUsage = "also wipe all local data disks, with the `method` fast or zeroes"

func addWipeDataDisks(flags *pflag.FlagSet, method *string, usage string) {
	const name = "wipe-data-disks"
	flags.StringVar(method, name, "", usage)
	flag := flags.Lookup(name)
	flag.NoOptDefVal = "fast"
	flag.Value = methodFlag{flag.Value}
}

// methodFlag refuses an empty value, so that an unset variable in a script does not leave the data on the disks.
type methodFlag struct{ pflag.Value }

// Set implements pflag.Value.
func (f methodFlag) Set(text string) error {
	if text == "" {
		return errors.New("must be fast or zeroes; omit the flag to keep the data disks")
	}
	return f.Value.Set(text)
}

// warnOfSkipped ends the output of a job with the disks that still have their data.
func warnOfSkipped(s *session.Session, disks []store.SkippedDisk) {
	for _, d := range disks {
		session.Say(s.ErrOut, "warning: %s: %s\n", d.Node, d)
	}
}
