package machinecmd

import (
	"errors"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/outofband"
)

// bmcFlags are the flags of `provision bmc`.
type bmcFlags struct {
	addresses       []string
	adHoc           inventory.BMC // the settings for the BMCs at --address
	passwordCommand string
	trace           string
	graceful        time.Duration
}

// bmcCommands has what the commands below `provision bmc` share.
type bmcCommands struct {
	*session.App
	given   bmcFlags
	changed func(flag string) bool // reports whether a flag was given
	// readsOnly means that the command changes nothing, so that the only cluster needs no name.
	readsOnly bool
}

// BMCCommand returns `provision bmc`, which inspects and controls machines out of band.
func BMCCommand(a *session.App) *cobra.Command {
	c := &bmcCommands{App: a}
	root := session.Group(&cobra.Command{
		Use:   "bmc",
		Short: "Inspect and control BMCs: identity, power, one-time boot, virtual media",
		Long: `bmc connects over Redfish or IPMI to the BMCs of nodes (--node, --cluster, --selector) or to any BMC
(--address). Before it changes a node, it checks that the BMC belongs to that node and
to no other. A machine on hold (` + "`provision hold`" + `) is only changed after interactive
confirmation. With --yes, the change is refused.

The power commands also work for a node with a power driver. Cutting an outlet that has not
been shown to feed the node's machine needs interactive confirmation too.` + exitOfBMC,
		Example: `  provision bmc info node-01
  provision bmc info --address https://10.99.0.11 --username admin --password-env BMC_PASSWORD --insecure -o json
  provision bmc power cycle --cluster k8s-prod --node 'node-[01-04]'`,
	}, c.infoCommand(), c.powerCommand(), c.bootCommand(), c.mediaCommand())
	c.bindFlags(root)
	return root
}

func (c *bmcCommands) bindFlags(root *cobra.Command) {
	f, b := root.PersistentFlags(), &c.given.adHoc
	f.StringArrayVar(&c.given.addresses, "address", nil, "a BMC outside the inventory: https://host[:port], ipmi://host[:port] or a bare host; may be repeated")
	f.StringVar(&b.Username, "username", "", "with --address: BMC username")
	f.StringVar(&b.PasswordEnv, "password-env", "", "with --address: environment variable that holds the password")
	f.StringVar(&b.PasswordFile, "password-file", "", "with --address: file that holds the password")
	f.StringVar(&c.given.passwordCommand, "password-command", "", "with --address: command that prints the password; split at spaces, and run without a shell")
	f.BoolVar(&b.BasicAuth, "basic-auth", false, "with --address: use HTTP Basic authentication instead of a session")
	f.BoolVar(&b.Insecure, "insecure", false, "with --address: accept any certificate")
	f.StringVar(&b.CAFile, "ca-file", "", "with --address: PEM file of the CA that signed the certificate")
	f.StringVar(&b.Fingerprint, "fingerprint", "", "with --address: SHA-256 of the certificate's public key, in base64 or hex; only that key is accepted")
	f.BoolVar(&b.LegacyTLS, "legacy-tls", false, "with --address: accept TLS 1.0 and 1.1 and RSA key exchange")
	f.Func("bmc-timeout", "with --address: `duration` that a slow BMC may take for the TLS handshake and its first response, if 10s is too short", func(v string) error {
		b.Timeout = v
		_, err := time.ParseDuration(v)
		return err
	})
	PrivilegeFlag(f, &b.IPMIPrivilege, "with --address: ")
	f.StringVar(&b.System, "system", "", "with --address: Redfish name of the system, if the BMC has several")
	f.StringVar(&b.BootMode, "boot-mode", "", "with --address: firmware mode of a one-time boot, uefi (default) or legacy")
	f.StringVar(&c.given.trace, "trace", "", "write every exchange with the BMCs to this file, without passwords and tokens")
}

// PrivilegeFlag checks its value early, because discover writes it into node files.
func PrivilegeFlag(f *pflag.FlagSet, into *string, scope string) {
	f.Func("ipmi-privilege", scope+"IPMI privilege `level`, operator (default) or administrator", func(level string) error {
		if level != "operator" && level != "administrator" {
			return errors.New("use operator or administrator")
		}
		*into = level
		return nil
	})
}

// exitOfBMC says what the exit statuses of the commands of `provision bmc` mean.
const exitOfBMC = "\n\n" + session.ExitHeading + ` 0 done; 1 a BMC failed; 2 usage, configuration or inventory error;
3 a change was refused: it was not confirmed, the machine is on hold, or the BMC belongs
to another node; 130 interrupted.`

// command completes a command that does the same job with every selected BMC.
func (c *bmcCommands) command(cmd *cobra.Command, job func(args []string) outofband.Job, show func(*bmcRun) error) *cobra.Command {
	cmd.Long = cmd.Short + "." + exitOfBMC
	if cmd.Args == nil {
		cmd.Args = cobra.NoArgs
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c.changed, c.readsOnly = cmd.Flags().Changed, cmd.Flags().Lookup("yes") == nil
		return c.run(cmd.Context(), job(args), show)
	}
	return cmd
}

// changeCommand completes a command that changes machines. It has the flag --yes.
func (c *bmcCommands) changeCommand(cmd *cobra.Command, job func(args []string) outofband.Job) *cobra.Command {
	c.AddYes(cmd, "do not prompt for confirmation; machines on hold are skipped")
	return c.command(cmd, job, c.printResults)
}

func (c *bmcCommands) infoCommand() *cobra.Command {
	return c.command(&cobra.Command{
		Use:   "info",
		Short: "Show the identity, power and boot override of machines, and where each value was read",
		Example: `  provision bmc info node-01
  provision bmc info --cluster k8s-prod -o json`,
	}, func([]string) outofband.Job { return outofband.Info() }, c.printInfo)
}

func (c *bmcCommands) powerCommand() *cobra.Command {
	status := c.command(&cobra.Command{
		Use:     "status",
		Short:   "Show the power state of machines",
		Example: `  provision bmc power status --cluster k8s-prod`,
	}, func([]string) outofband.Job { return outofband.PowerStatus() }, c.printResults)
	on := c.changeCommand(&cobra.Command{
		Use:     "on",
		Short:   "Power on machines that are off",
		Example: `  provision bmc power on --node 'node-[01-03]'`,
	}, func([]string) outofband.Job { return outofband.PowerOn() })
	off := c.changeCommand(&cobra.Command{
		Use:     "off",
		Short:   "Power off machines immediately; with --graceful the operating system shuts down first",
		Example: `  provision bmc power off --node node-02 --graceful 2m`,
	}, func([]string) outofband.Job { return outofband.PowerOff(c.given.graceful) })
	cycle := c.changeCommand(&cobra.Command{
		Use:     "cycle",
		Short:   "Power cycle machines; machines that are off are powered on",
		Example: `  provision bmc power cycle --node node-02`,
	}, func([]string) outofband.Job { return outofband.PowerCycle(c.given.graceful) })
	for _, cmd := range []*cobra.Command{off, cycle} {
		cmd.Flags().DurationVar(&c.given.graceful, "graceful", 0, "how long to wait for the operating system to shut down before the power is cut, such as 2m")
	}
	return session.Group(&cobra.Command{
		Use:     "power",
		Short:   "Show and control machine power",
		Example: `  provision bmc power status --cluster k8s-prod`,
	}, status, on, off, cycle)
}

func (c *bmcCommands) bootCommand() *cobra.Command {
	arm := func(kind bmc.BootKind) func([]string) outofband.Job {
		return func(args []string) outofband.Job {
			r := bmc.BootRequest{Kind: kind}
			if len(args) > 0 {
				r.HTTPBootURI, r.MediaURI = args[0], args[0]
			}
			return outofband.Boot(r)
		}
	}
	return session.Group(&cobra.Command{
		Use:     "boot",
		Short:   "Set the one-time boot override and read it back, without changing the power state",
		Example: `  provision bmc boot pxe --node node-01`,
	},
		c.changeCommand(&cobra.Command{
			Use:     "pxe",
			Short:   "Boot from the network by PXE at the next boot only",
			Example: `  provision bmc boot pxe --node node-01`,
		}, arm(bmc.BootPXE)),
		c.changeCommand(&cobra.Command{
			Use:   "http [URI]",
			Short: "Boot by UEFI HTTP boot at the next boot only, from this URI or from the one that DHCP provides",
			Example: `  provision bmc boot http --node node-01
  provision bmc boot http http://192.168.42.10:8080/ipxe.efi --node node-01`,
			Args: cobra.MaximumNArgs(1),
		}, arm(bmc.BootHTTP)),
		c.changeCommand(&cobra.Command{
			Use:     "media URI",
			Short:   "Insert an image as a virtual CD, and boot from it at the next boot only",
			Example: `  provision bmc boot media http://192.168.42.10/talos.iso --node node-01`,
			Args:    cobra.ExactArgs(1),
		}, arm(bmc.BootMedia)),
		c.changeCommand(&cobra.Command{
			Use:     "disk",
			Short:   "Boot from the disk at the next boot",
			Example: `  provision bmc boot disk --node node-01`,
		}, arm(bmc.BootDisk)),
		c.changeCommand(&cobra.Command{
			Use:     "clear",
			Short:   "Remove the one-time boot override",
			Example: `  provision bmc boot clear --cluster k8s-prod`,
		}, func([]string) outofband.Job { return outofband.ClearBoot() }),
	)
}

func (c *bmcCommands) mediaCommand() *cobra.Command {
	list := c.command(&cobra.Command{
		Use:     "list",
		Short:   "Show the virtual CD drives and their contents",
		Example: `  provision bmc media list --node node-01`,
	}, func([]string) outofband.Job { return outofband.ListMedia() }, c.printResults)
	insert := c.changeCommand(&cobra.Command{
		Use:     "insert URI",
		Short:   "Insert an image into the virtual CD drive; the BMC fetches it itself",
		Example: `  provision bmc media insert http://192.168.42.10/talos.iso --node node-01`,
		Args:    cobra.ExactArgs(1),
	}, func(args []string) outofband.Job { return outofband.InsertMedia(args[0]) })
	eject := c.changeCommand(&cobra.Command{
		Use:     "eject",
		Short:   "Empty the virtual CD drives",
		Example: `  provision bmc media eject --node node-01`,
	}, func([]string) outofband.Job { return outofband.EjectMedia() })
	return session.Group(&cobra.Command{
		Use:     "media",
		Short:   "Manage virtual media: images that a machine sees as a CD",
		Example: `  provision bmc media list --node node-01`,
	}, list, insert, eject)
}
