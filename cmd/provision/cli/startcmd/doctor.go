package startcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/inventorycmd"
	"github.com/talos-provision/provision/cmd/provision/cli/servicecmd"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/daemon/host"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/setup/doctor"
)

// DoctorCommand returns `provision doctor`, which checks this host and its networks.
func DoctorCommand(a *session.App) *cobra.Command {
	return &cobra.Command{
		Use:   "doctor",
		Short: "Check whether this host and its networks are ready; changes nothing",
		Long: `doctor checks the configuration as serve does, and whether the DHCP ranges have room
for the nodes. It checks the interface and its addresses, and which programs hold the
boot ports. It probes the network for other DHCP servers. It checks the iPXE
binaries, the Image Factory, the cache, the clock, and that only you can read the files
with secrets. It checks the machine configs as a job does. It connects to every BMC of
the inventory, or of one cluster, and to the backup storage. It checks when admin.certFile
expires. It changes nothing. As root it can check more.

Exit status: 0 ready, perhaps with warnings; 1 something would stop a job.`,
		Example: `  provision doctor
  provision doctor --cluster k8s-prod -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runDoctor(cmd.Context(), a) },
	}
}

// doctorReport is what doctor prints as JSON.
type doctorReport struct {
	Result doctor.Result    `json:"result"`
	Checks []doctor.Finding `json:"checks"`
}

func runDoctor(ctx context.Context, a *session.App) error {
	if err := system.CanBoot(); err != nil { // the findings would give advice that cannot help on this host
		return err
	}
	s, err := a.Open()
	if err != nil {
		return err
	}
	options, err := doctorOptions(&s.Config)
	if err != nil {
		return err
	}
	options.Pool = s.BMCs
	found, clusters := checkInventory(s, &options)
	found = append(found, servicecmd.ExamineCertificate(s.Config.Admin)...)
	configuration := examineSettings(&s.Config)
	if configuration.Result == doctor.Fail {
		configuration.Hint = cmp.Or(session.ProposeInit(a), configuration.Hint)
	}
	a.Meanwhile(func() string { return "still checking the network, the BMCs and the Image Factory" }, func() {
		found = slices.Concat([]doctor.Finding{configuration}, found, doctor.Run(ctx, options), checkBackupStorage(ctx, &s.Config, clusters))
	})
	if err := ctx.Err(); err != nil {
		return err
	}
	for i := range found {
		found[i].Message, found[i].Hint = servicecmd.NameSettingsFile(a, found[i].Message), servicecmd.NameSettingsFile(a, found[i].Hint)
	}
	report := doctorReport{doctor.Worst(found), found}
	if err := printReport(a, report, s.AsJSON); err != nil {
		return err
	}
	if report.Result == doctor.Fail {
		if remedy := a.AdviseDaemonHost(&s.Config); remedy != "" {
			session.Say(a.ErrOut, "These checks are about this host, which does not run the daemon. Before you change any setting, %s\n", remedy)
		}
		return session.ExitWith(session.ExitFailed, "")
	}
	return nil
}

// examineSettings returns whether `serve` and runs accept the configuration.
func examineSettings(c *settings.File) doctor.Finding {
	finding := doctor.Finding{Check: "configuration", Result: doctor.OK, Message: "machines can boot with it"}
	if err := c.Works(); err != nil {
		finding.Result, finding.Message = doctor.Fail, err.Error()
		finding.Hint = "fix provision.yaml: `provision serve` and runs refuse it for the same reason"
	} else if err := c.HasAddress(); err != nil { // another controller may have the address
		finding.Result, finding.Message = doctor.Warn, err.Error()
		finding.Hint = "ignore this if another controller is the leader and has this address, but it must move here on failover"
	}
	return finding
}

// doctorOptions returns what the doctor checks, as far as it follows from the configuration.
func doctorOptions(c *settings.File) (doctor.Options, error) {
	o := doctor.Options{
		Interfaces: c.Network.Interfaces, Address: c.Network.Address, Mode: doctor.Mode(c.DHCP.Mode), Assertive: c.DHCP.Assertive,
		IPXEDir: c.IPXEDir, Factory: c.Assets.Factory, Cache: c.Assets.Cache, State: c.State,
		AddressMoves: c.SharesState(), Client: c.Assets.Client(),
	}
	if c.Network.Interface != "" {
		o.Interfaces = []string{c.Network.Interface}
	}
	for _, s := range c.DHCP.Subnets {
		o.Subnets = append(o.Subnets, s.CIDR)
	}
	services := []struct{ name, key, network, listen string }{
		{"DHCP", "dhcp.listen", "udp", c.DHCP.Listen}, {"ProxyDHCP", "dhcp.bootListen", "udp", c.BootListen()},
		{"TFTP", "tftp.listen", "udp", c.TFTP.Listen}, {"HTTP", "http.listen", "tcp", c.HTTP.Listen},
	}
	if o.Mode == doctor.ModeOff {
		services = services[2:]
	}
	for _, s := range services {
		if s.listen == "" {
			continue
		}
		listen, err := settings.ParseListen(s.listen)
		if err != nil {
			return o, session.UsageError("%s: %v", s.key, err)
		}
		o.Ports = append(o.Ports, doctor.Port{Service: s.name, Network: s.network, Listen: listen})
	}
	return o, nil
}

// checkInventory adds the BMCs and architectures of the selected nodes to the options, and checks the ranges and
// files that they need. It only counts the errors of the inventory, because `inventory validate` lists them.
// It also returns the clusters of those nodes.
func checkInventory(s *session.Session, o *doctor.Options) (_ []doctor.Finding, clusters []string) {
	c := s.Config
	finding := doctor.Finding{Check: "inventory", Subject: c.Inventory, Result: doctor.OK}
	failed := func(err error, hint string) []doctor.Finding {
		finding.Result, finding.Message, finding.Hint = doctor.Fail, err.Error(), hint
		return []doctor.Finding{finding}
	}
	tree, findings, err := session.ReadInventory(s.App, c)
	if err != nil {
		return failed(err, "set the directory with --inventory or inventory in provision.yaml"), nil
	}
	nodes, err := s.Chosen(tree)
	if err != nil {
		return failed(err, "`provision inventory show` lists the nodes"), nil
	}
	secrets := c.SecretFiles()
	for _, n := range nodes {
		secrets = append(secrets, n.BMC.PasswordFile)
		if !slices.Contains(clusters, n.Cluster) {
			clusters = append(clusters, n.Cluster)
		}
		if !slices.Contains(o.Archs, n.Arch) {
			o.Archs = append(o.Archs, n.Arch)
		}
		if n.Schematic != nil && !slices.Contains(o.Schematics, n.SchematicID) {
			o.Schematics = append(o.Schematics, n.SchematicID)
		}
		if n.BMC.Address != "" {
			o.BMCs = append(o.BMCs, doctor.BMC{Node: n.ID(), Config: power.ConfigOf(n)})
		}
	}
	finding.Message = fmt.Sprintf("%s, %d with a BMC address", english.Plural(len(nodes), "node", ""), len(o.BMCs))
	var configs []doctor.Finding
	if findings.HasErrors() {
		finding.Result = doctor.Fail
		finding.Message += "; " + english.Plural(findings.Count(inventory.Error), "error", "")
		finding.Hint = "`provision inventory validate` lists them"
	} else {
		o.Images = host.Images(session.ToInstall(nodes))
		configs = examineConfigs(s, session.ToInstall(nodes))
	}
	return slices.Concat([]doctor.Finding{finding}, configs, inventorycmd.ExamineRanges(s, tree.Nodes, nodes),
		examineSecrets(secrets), examineDrivers(c.PowerDrivers)), clusters
}

// checkBackupStorage ends at the first problem, because the clusters share the storage.
func checkBackupStorage(ctx context.Context, c *settings.File, clusters []string) (found []doctor.Finding) {
	backups := c.Backups()
	check := backups.CheckStorage
	isImplicit := !backups.IsConfigured() && c.Upgrade.Snapshots == ""
	if !backups.IsConfigured() && (!isImplicit || !backups.Enabled()) {
		check = c.Upgrade.CheckStorage
	}
	for _, name := range clusters {
		location, err := check(ctx, name)
		finding := doctor.Finding{Check: "backups", Subject: location, Result: doctor.OK, Message: "accepts etcd snapshots"}
		switch {
		case errors.Is(err, fs.ErrPermission):
			finding.Result, finding.Message, finding.Hint = doctor.Warn, err.Error(), "run doctor as the daemon's user, with its environment"
			return append(found, finding)
		case err != nil && isImplicit:
			finding.Result, finding.Message = doctor.Warn, err.Error()
			finding.Hint = "until this is fixed, etcd is not backed up; see " + wording.ManualURL("backups.md#storage")
			return append(found, finding)
		case err != nil:
			finding.Result, finding.Message = doctor.Fail, err.Error()
			finding.Hint = "until this is fixed, backups fail and rollouts are refused; see " + wording.ManualURL("backups.md#storage")
			return append(found, finding)
		case location != "" && keepsBackupsLocally(c):
			finding.Result = doctor.Fail
			if isImplicit {
				finding.Result = doctor.Warn
			}
			finding.Message = "only this controller has these snapshots, and a pod loses them when it is replaced"
			finding.Hint = "set backup.s3, or set backup.folder to a volume that all controllers share"
			return append(found, finding)
		case location != "":
			found = append(found, finding)
		}
	}
	return found
}

// keepsBackupsLocally reports whether the snapshots go to the directory that a controller with its state in etcd may lose.
func keepsBackupsLocally(c *settings.File) bool {
	hasStorage := c.Backup.Folder != "" || c.Backup.S3.Bucket != ""

	usesPlainFolder := !c.Backup.IsConfigured() && c.Upgrade.Snapshots != ""

	return c.SharesState() && !hasStorage && !usesPlainFolder
}

// examineConfigs makes the check of the machine configs with which a run begins, and shows its first error.
func examineConfigs(s *session.Session, nodes []inventory.Node) []doctor.Finding {
	findings, err := session.CheckMachineConfigs(s.App, s.Config, nodes)
	first := slices.IndexFunc(findings, func(f inventory.Finding) bool { return f.Severity == inventory.Error })
	if err != nil || first < 0 { // the only error is an interruption, which the caller sees too
		return nil
	}
	f := s.Located(findings[first])
	finding := doctor.Finding{Check: "machine configs", Subject: fmt.Sprintf("%s:%d", f.File, f.Line), Result: doctor.Fail, Message: f.Message, Hint: f.Hint}
	if more := findings.Count(inventory.Error) - 1; more > 0 {
		finding.Message += fmt.Sprintf(" (and %d more, which `provision inventory validate` lists)", more)
	}
	return []doctor.Finding{finding}
}

// printDoctorHints prints each hint once, with its subjects. The table above has the errors.
func printDoctorHints(w io.Writer, checks []doctor.Finding) {
	type remedy struct {
		result      doctor.Result
		check, hint string
	}
	var remedies []remedy
	subjects := map[remedy][]string{}
	for _, f := range checks {
		r := remedy{f.Result, f.Check, f.Hint}
		if f.Hint != "" && subjects[r] == nil {
			remedies = append(remedies, r)
		}
		subjects[r] = append(subjects[r], f.Subject)
	}
	for _, r := range remedies {
		about := strings.TrimSpace(r.check + " " + subjects[r][0])
		if more := len(subjects[r]) - 1; more > 0 {
			about += fmt.Sprintf(" and %d more", more)
		}
		session.Say(w, "\n%s: %s\n  -> %s\n", r.result, about, r.hint)
	}
}

func printReport(a *session.App, report doctorReport, asJSON bool) error {
	if asJSON {
		return a.PrintJSON(report)
	}
	err := session.TableOf(a.Out, []string{"CHECK", "RESULT", "OF", "WHAT"}, report.Checks, func(f doctor.Finding) []string {
		return []string{f.Check, string(f.Result), session.OrDash(f.Subject), f.Message}
	})
	if err != nil {
		return err
	}
	printDoctorHints(a.Out, report.Checks)
	conclusion := map[doctor.Result]string{
		doctor.OK:   "ready",
		doctor.Warn: "ready; review the warnings",
		doctor.Fail: "not ready: see the hints above",
	}
	session.Say(a.Out, "\n%s\n", conclusion[report.Result])
	return nil
}

// examineSecrets checks the modes of files with secrets for the doctor.
func examineSecrets(files []string) []doctor.Finding {
	files = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(files))), func(f string) bool { return f == "" })
	var found []doctor.Finding
	for _, file := range files {
		if problem, fix := session.CheckSecretFile(file); problem != "" {
			found = append(found, doctor.Finding{Check: "secrets", Subject: file, Result: doctor.Warn, Message: problem, Hint: fix})
		}
	}
	return found
}
