package session

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

// AddIgnoreController adds the flag for emergencies to a command that uses a daemon.
func (a *App) AddIgnoreController(c *cobra.Command) {
	c.Flags().BoolVar(&a.Flags.ignoreController, "ignore-controller", false, "in an emergency, proceed without a daemon that is not connected (its holds are NOT respected), or with the commit that a connected one has")
}

// explainManaged adds the remedy and the exit status to a *daemon.ManagedError. It returns other errors unchanged.
func (s *Session) explainManaged(err error) error {
	managed, is := errors.AsType[*daemon.ManagedError](err)
	if !is {
		return err
	}
	return ExitWith(ExitRefused, fmt.Sprintf("refused, and nothing was touched: %v\n%s\nIf that daemon is gone, wait until %s. In an emergency, add --ignore-controller.",
		managed, s.RemedyForManaged(managed.Lease.Contact), managed.Lease.Expires.Local().Format(time.DateTime)))
}

// RemedyForManaged says how this command reaches a daemon.
func (s *Session) RemedyForManaged(c kubernetes.Contact) string {
	if own := s.Contact(nil); c.Host == own.Host && c.StateDir != "" && c.StateDir == own.StateDir {
		return "No daemon responds here, and the state in " + c.StateDir + " is not the one that it had. If you have a backup, restore that first."
	}
	if c.Server == "" {
		words := slices.Concat(s.CommandWithout("config", "token-file"), flagWords("config", c.Config), flagWords("state", c.StateDir))
		return fmt.Sprintf("No URL of it is known for other hosts. Run this on %s, as a user with access to its state: `%s`",
			c.Host, wording.Command(words...))
	}
	credentials := ""
	if client := s.Config.Client; client.TokenFile == "" && client.CertFile == "" {
		credentials = ", with PROVISION_TOKEN_FILE set to a file with its admin token"
	}
	return fmt.Sprintf("Run this through the daemon%s: `%s`", credentials, wording.Command(append(s.CommandWithout(), "--server", c.Server)...))
}

// CommandWithout returns this command line for a daemon, without some flags. It omits --yes, because the daemon's plan may
// differ (I15), and names the cluster, because the daemon may have several.
func (a *App) CommandWithout(omitted ...string) []string {
	omitted = append(omitted, "state", "inventory", "kubeconfig", "yes", "cluster", "node")
	words := slices.Concat(strings.Fields("provision "+cmp.Or(PathBelow(a.command), "install")), a.ownArgs, flagWords("cluster", a.Flags.Cluster), flagWords("node", a.Flags.Nodes))
	a.command.Flags().Visit(func(f *pflag.Flag) {
		switch value := flagText(f); {
		case slices.Contains(omitted, f.Name):
		case f.NoOptDefVal == "":
			words = append(words, flagWords(f.Name, value)...)
		case f.NoOptDefVal == value:
			words = append(words, "--"+f.Name)
		default:
			words = append(words, "--"+f.Name+"="+value)
		}
	})
	return words
}

// flagWords returns nothing for an empty value.
func flagWords(name, value string) []string {
	if value == "" {
		return nil
	}
	return []string{"--" + name, value}
}

// flagText returns the value of a flag as it is typed. String puts a list in brackets.
func flagText(f *pflag.Flag) string {
	switch v := f.Value.(type) {
	case *limitingValue:
		return strings.Join(v.given, ",")
	case pflag.SliceValue:
		return strings.Join(v.GetSlice(), ",")
	}
	return f.Value.String()
}

// Contact says how commands reach this daemon. admin is nil if it has only its socket.
func (s *Session) Contact(admin net.Addr) kubernetes.Contact {
	return DescribeContact(&s.Config, s.ConfigFile(), admin)
}

// DescribeContact says how others find this daemon: its host, the URL of its API, and its files.
func DescribeContact(config *settings.File, file string, admin net.Addr) kubernetes.Contact {
	hostname, _ := os.Hostname()
	c := kubernetes.Contact{Host: cmp.Or(hostname, "an unknown host"), Server: serverURL(config.Admin, admin, hostname), Config: settings.Absolute(file)}
	if !config.SharesState() { // the URL of an etcd may have a password
		c.StateDir = settings.Absolute(config.State)
	}
	return c
}

// serverURL returns the URL of the admin API under a name that its certificate has. Without a certificate, the API only
// listens on loopback, where another host would reach something else.
func serverURL(c settings.Admin, admin net.Addr, hostname string) string {
	address, listens := admin.(*net.TCPAddr)
	pair, err := input.ReadKeyPair(c.CertFile, c.KeyFile)
	if !listens || err != nil {
		return ""
	}
	names := slices.Concat([]string{address.IP.String(), hostname}, pair.Leaf.DNSNames)
	for _, ip := range pair.Leaf.IPAddresses {
		names = append(names, ip.String())
	}
	for _, name := range names {
		local := name == "localhost" || net.ParseIP(name).IsLoopback() && !address.IP.IsLoopback()
		if !local && !strings.Contains(name, "*") && pair.Leaf.VerifyHostname(name) == nil {
			return "https://" + net.JoinHostPort(name, fmt.Sprint(address.Port))
		}
	}
	return ""
}
