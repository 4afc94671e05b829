package httpboot

import (
	"context"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/inventory/commandline"
	"github.com/talos-provision/provision/pxe/assets"
)

// Kind is what a machine is told to do.
type Kind int

// The kinds. The zero value is the harmless one.
const (
	// LocalBoot sends the machine to its own disk.
	LocalBoot Kind = iota
	// Install starts Talos from the network.
	Install
	// Wait makes the machine ask again in a few seconds.
	Wait
)

// String is the kind in lower-case words.
func (k Kind) String() string {
	switch k {
	case LocalBoot:
		return "local boot"
	case Install:
		return "install"
	case Wait:
		return "wait"
	default:
		return fmt.Sprintf("kind %d", int(k))
	}
}

// Answer is the decision of a Director for one machine.
type Answer struct {
	Kind Kind
	// Node is the name of the node, or "" if the machine belongs to none.
	Node string
	// Schematic and Version name the image of an Install.
	Schematic, Version string
	// Args is the kernel command line of an Install, without initrd=. With SecureBoot it is not
	// used, because the signed image contains its own.
	Args string
	// ConfigToken makes the machine fetch its machine config from ConfigURL. For this,
	// talos.config= is added to Args. A signed UKI ignores it.
	ConfigToken string
	// SecureBoot means that an Install uses the signed UKI instead of kernel and initramfs. It
	// needs UEFI.
	SecureBoot bool
	// LocalBoot is one of the methods, such as LocalBootExit1. Empty means auto. It is used for every answer that ends
	// at the disk, including a refused Install.
	LocalBoot string
	// Reason is a sentence for the log and for the machine's screen.
	Reason string

	// Script is what the machine was sent, without ConfigToken. The Handler sets it for OnScript.
	Script string
}

// Director decides what a machine boots. The answer must be LocalBoot if the machine is not armed,
// or not recognised without doubt (I3). Direct is called concurrently. It may be called again for
// the same boot, because a machine repeats a request whose answer was lost. A Request with Head
// only asks what the answer would be, and must not count as a request of the machine.
type Director interface {
	Direct(ctx context.Context, r Request) Answer
}

// check replaces an answer that cannot be carried out with a local boot that says why.
func (a Answer) check(r Request) Answer {
	switch a.Kind {
	case LocalBoot:
		return a
	case Wait:
		if r.Waits >= maxWaits {
			return a.refused(fmt.Errorf("it has waited %d times in a row", r.Waits))
		}
		return a
	case Install:
	default:
		return a.refused(fmt.Errorf("unknown response kind %d", a.Kind))
	}
	if r.Arch == "" {
		return a.refused(fmt.Errorf("its architecture has no Talos image"))
	}
	if err := assets.Kernel(a.Schematic, a.Version, r.Arch).Validate(); err != nil {
		return a.refused(err)
	}
	if a.SecureBoot {
		if r.Platform == "pcbios" {
			return a.refused(errors.New("the signed image of secureBoot needs UEFI, and the machine booted by BIOS"))
		}
		return a
	}
	if _, err := commandline.InScript(a.args(longestBase)); err != nil {
		return a.refused(err)
	}
	return a
}

// longestBase has the length of the longest base URL. A command line that fits with it fits with
// any.
const longestBase = "http://[0000:0000:0000:0000:0000:0000:0000:0000]:65535"

// args is the kernel command line with the argument that fetches the config.
func (a Answer) args(base string) string {
	if a.ConfigToken == "" {
		return a.Args
	}
	return a.Args + " " + ConfigArg + ConfigURL(base, a.ConfigToken)
}

func (a Answer) refused(err error) Answer {
	return Answer{Kind: LocalBoot, Node: a.Node, LocalBoot: a.LocalBoot, Reason: fmt.Sprintf("%v refused, booting the local disk: %v", a.Kind, err)}
}
