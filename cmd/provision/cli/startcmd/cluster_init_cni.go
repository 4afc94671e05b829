package startcmd

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/setup/layout"
)

const (
	cniFlag       = "cni"
	kubeProxyFlag = "kube-proxy"
)

func addSwitchFlags(c *cobra.Command) {
	c.Flags().String(cniFlag, "", "CNI that Talos installs: flannel, or none if you install your own (default: flannel)")
	c.Flags().Bool(kubeProxyFlag, true, "have Talos install kube-proxy; --kube-proxy=false is for a CNI that replaces it, such as Cilium")
	_ = c.RegisterFlagCompletionFunc(cniFlag, cobra.FixedCompletions([]string{"flannel", "none"}, cobra.ShellCompDirectiveNoFileComp)) // it fails only for an unknown flag
}

// switchesOf returns what the flags say. A flag that is left out keeps what the cluster has.
func switchesOf(given *pflag.FlagSet) (s layout.Switches, err error) {
	if given.Changed(cniFlag) {
		cni := given.Lookup(cniFlag).Value.String()
		if cni != "flannel" && cni != "none" {
			return s, session.UsageError("Talos cannot install the CNI %q: pass --cni flannel, or --cni none and install yours with a bootstrap step", cni)
		}
		s.NoCNI = new(cni == "none")
	}
	if given.Changed(kubeProxyFlag) {
		s.NoKubeProxy = new(given.Lookup(kubeProxyFlag).Value.String() == "false")
	}
	return s, nil
}

// refuseSwitches is for whole configs, which have no folders of patches.
func (f clusterInitFlags) refuseSwitches() error {
	if f.switches == (layout.Switches{}) {
		return nil
	}
	return session.UsageError("--cni and --kube-proxy write patches for generated configs, but this cluster uses full ones: "+
		"add --control-planes for a new cluster, or add the patch of %s to configPatches", wording.ManualURL("reference/patches.md"))
}
