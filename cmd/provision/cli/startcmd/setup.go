package startcmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/template"

	"github.com/siderolabs/talos/pkg/machinery/gendata"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/cmd/provision/cli/inventorycmd"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/provisioner/setup/gitignore"
	"github.com/talos-provision/provision/provisioner/setup/layout"
	"github.com/talos-provision/provision/provisioner/setup/protection"
)

// passwordFile is where init writes the password of the BMCs.
const passwordFile = "bmc-password"

// setup has the answers to the questions of init. The files are written from it.
type setup struct {
	Interface, Address, Subnet, Range, Gateway string
	Netmask                                    string
	DNS                                        []string
	Proxy                                      bool // another DHCP server gives the addresses
	Username, PasswordFile                     string
	Inventory, TalosVersion, Schematic         string

	file          string       // provision.yaml
	password      string       // written only into PasswordFile
	encrypted     bool         // PasswordFile is a file of sops, and belongs into git
	plainCopy     string       // the file from which it was encrypted
	host          netip.Prefix // this host's address in the provisioning network
	cluster, bmcs string       // for the command that init shows at the end
	attended      bool         // a person answers
	fetchesIPXE   bool
	found         existingInventory
}

// InitCommand returns `provision init`, which asks for the settings of a new site.
func InitCommand(a *session.App) *cobra.Command {
	var noDoctor, schemas bool
	c := &cobra.Command{
		Use:   "init",
		Short: "Create provision.yaml and the inventory defaults interactively",
		Long: `init asks for the provisioning interface, its network and the BMC credentials, and
proposes answers from what it finds on this host. Then it writes provision.yaml, the
inventory's _defaults.yaml and editor schemas for both. The Talos version goes into the
_defaults.yaml of the first cluster. init keeps the password out of git, offers to
fetch iPXE, runs doctor, and shows the next command. Each question has a flag. Without
a terminal, init uses the flags and its proposals. It overwrites no file.

An existing inventory stays as it is, and init only writes what is missing beside it.

With --sops, the password is encrypted and belongs in git. It comes from the prompt,
--bmc-password-file or BMC_PASSWORD. In a directory that has a provision.yaml, --sops only
replaces the plain BMC passwords and secrets bundles with encrypted files of the same values.

Exit status: 0 written; 2 an answer is missing or invalid; 3 provision.yaml or the password file exists.`,
		Example: `  provision init
  provision init --sops
  provision init --interface eth1 --range 10.20.0.100-10.20.0.199 --bmc 10.99.0.0/28 --bmc-password-file bmc-password`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s := &setup{
				file:         cmp.Or(a.Flags.Config, settings.DefaultFile),
				TalosVersion: gendata.VersionTag, Schematic: schematic.Vanilla, attended: a.Terminal,
			}
			if schemas {
				return refreshSchemas(a, filepath.Dir(s.file))
			}
			s.Inventory = cmp.Or(a.Flags.Inventory, filepath.Join(filepath.Dir(s.file), settings.Default().Inventory))
			e, err := newEncryption(a, cmd.Flags(), filepath.Dir(s.file), filepath.Join(filepath.Dir(s.file), passwordFile))
			if err != nil {
				return err
			}
			if e.chosen && session.Exists(s.file) {
				return convertFolder(cmd.Context(), a, e)
			}
			if err := askSetup(cmd.Context(), a, s, e, cmd.Flags()); err != nil {
				return err
			}
			if err := writeSetup(a, s); err != nil {
				return err
			}
			if s.fetchesIPXE {
				if err := inventorycmd.InstallIPXE(cmd.Context(), a, "", ""); errors.Is(err, context.Canceled) {
					return err
				} else if err != nil { // the files are good without it
					session.Say(a.ErrOut, "%v\nRetry with: %s\n", err, a.Flags.Propose("assets ipxe"))
				}
			}
			if !noDoctor {
				session.Say(a.Out, "\n")
				var status *session.StatusError // the doctor has printed what is wrong, and a person corrects it afterwards
				if err := runDoctor(cmd.Context(), a); err != nil && !errors.As(err, &status) {
					return err
				}
			}
			return s.printNextSteps(a.Out, a.Flags)
		},
	}
	addQuestionFlags(c.Flags(), questions)
	addSopsFlag(c.Flags())
	c.Flags().BoolVar(&noDoctor, "no-doctor", false, "skip the host and network checks")
	c.Flags().BoolVar(&schemas, "schemas", false, "only write the two editor schemas, replacing existing ones, such as after upgrading provision")
	c.MarkFlagsMutuallyExclusive("schemas", "sops")
	return c
}

// askSetup has the questions answered. The password is encrypted last, because that may create a key and a rule.
func askSetup(ctx context.Context, a *session.App, s *setup, e *encryption, flags *pflag.FlagSet) error {
	if err := checkNewConfig(s.file); err != nil { // before anybody answers in vain
		return err
	}
	found, err := readExistingInventory(s.Inventory)
	if err != nil {
		return session.UsageError("%v", err)
	}
	s.found = found
	if err := askQuestions(ctx, a, withSopsQuestion(a, e, questions), s, flags); err != nil {
		return err
	}
	if s.hasCredentials() {
		return s.keepCredentials(a.ErrOut, a.Flags, e)
	}
	return s.encryptPassword(ctx, e)
}

// configTemplate is the text of provision.yaml.
const configTemplate = `# Settings for this host. Omitted keys have defaults: see the configuration reference.
inventory: {{yaml .Inventory}}
network:
  interface: {{yaml .Interface}}
{{- if .Address}}
  address: {{.Address}}
{{- end}}
dhcp:
{{- if .Proxy}}
  mode: proxy # another DHCP server leases the addresses
{{- else}}
  mode: server
  subnets:
  - cidr: {{.Subnet}}
    range: {{.Range}}
{{- if .Gateway}}
    gateway: {{.Gateway}}
{{- end}}
{{- if .DNS}}
    dns:
{{- range .DNS}}
    - {{.}}
{{- end}}
{{- end}}
{{- end}}
`

// defaultsTemplate is the text of the inventory's _defaults.yaml.
const defaultsTemplate = `# Defaults for every node. Node files and subdirectories can override them.
{{- if .SharesVersion}}
talosVersion: {{.TalosVersion}}
{{- end}}
schematicID: {{.Schematic}} # the image without extensions
kernelArgs: >-
  talos.platform=metal console=tty0 init_on_alloc=1 slab_nomerge pti=on consoleblank=0 nvme_core.io_timeout=4294967295
  printk.devkmsg=on selinux=1 module.sig_enforce=1 proc_mem.force_override=never
# Network settings for nodes that have an ip.
netmask: {{.Netmask}}
{{- if .Gateway}}
gateway: {{.Gateway}}
{{- end}}
{{- range $i, $server := .DNS}}
dns{{$i}}: {{$server}}
{{- end}}
` + credentialsTemplate

// clusterTemplate is the text of a cluster's _defaults.yaml.
const clusterTemplate = `# Defaults for this cluster. Its versions stand here, so that a commit upgrades no other cluster.
talosVersion: {{.TalosVersion}}
`

const credentialsTemplate = `bmc:
  username: {{yaml .Username}}
{{- if .PasswordFile}}
  passwordFile: {{yaml .PasswordFile}}
{{- else}}
  passwordEnv: BMC_PASSWORD
{{- end}}
`

// render fills in a template of a YAML file.
func (s *setup) render(text string) (string, error) {
	parsed, err := template.New("setup").Funcs(template.FuncMap{"yaml": yamlScalar}).Parse(text)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	err = parsed.Execute(&out, s)
	return out.String(), err
}

// yamlScalar returns a text as YAML writes it, in quotes if it needs them.
func yamlScalar(text string) (string, error) {
	out, err := yaml.Marshal(text)
	return strings.TrimSuffix(string(out), "\n"), err
}

// checkNewConfig returns an error if the configuration cannot be written into its folder.
func checkNewConfig(file string) error {
	if folder := filepath.Dir(file); !session.Exists(folder) {
		return session.UsageError("the directory %s for %s does not exist: create it first", folder, filepath.Base(file))
	}
	return checkNew(file)
}

// checkNew returns an error if the file exists.
func checkNew(file string) error {
	if _, err := os.Lstat(file); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return session.ExitWith(session.ExitRefused, file+" already exists, and nothing was written: edit it, or start in an empty directory")
}

type setupFile struct {
	path, text string
	mode       fs.FileMode
}

// writeSetup writes all files or none.
func writeSetup(a *session.App, s *setup) error {
	config, errConfig := s.render(configTemplate)
	defaults, errDefaults := s.renderDefaults()
	schemas, errSchemas := schemaFiles(filepath.Dir(s.file))
	if err := errors.Join(errConfig, errDefaults, errSchemas); err != nil {
		return err
	}
	files := slices.DeleteFunc(schemas, func(f setupFile) bool { return checkNew(f.path) != nil })
	files = append(files, defaults...)
	files = append(files, setupFile{s.file, session.SchemaLine(session.ConfigSchemaFile) + config, 0o644}) // the last one, so that the other files exist if it exists
	plain := s.plainCopy
	if !s.encrypted {
		plain = s.PasswordFile
	}
	if s.password != "" {
		files = append([]setupFile{{s.PasswordFile, strings.TrimSuffix(s.password, "\n") + "\n", 0o600}}, files...)
	}
	for _, f := range files {
		if err := checkNew(f.path); err != nil {
			return err
		}
	}
	ignored := []string{"ipxe"} // downloads do not belong into the repository
	if inside, err := layout.RelativePath(filepath.Dir(s.file), plain); plain != "" && err == nil && filepath.IsLocal(inside) {
		ignored = append(ignored, inside)
	}
	if err := gitignore.Add(filepath.Dir(s.file), ignored...); err != nil {
		return err
	}
	for _, name := range ignored {
		protection.Exclude(context.Background(), filepath.Join(filepath.Dir(s.file), name))
	}
	for i, f := range files {
		if err := writeNew(f.path, f.text, f.mode); err != nil {
			for _, written := range files[:i+1] {
				err = errors.Join(err, os.RemoveAll(written.path))
			}
			return session.UsageError("write %s: %v", f.path, err)
		}
	}
	for _, f := range files {
		session.Say(a.Out, "wrote %s\n", f.path)
	}
	if session.IsRegular(s.plainCopy) {
		session.Say(a.Out, "%s is no longer needed.\n", s.plainCopy)
	}
	return nil
}

// writeNew writes a file that does not exist yet, and makes its folder.
func writeNew(file, text string, mode fs.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

// askQuestions has each question answered by its flag or by a person. Without a terminal, it takes the
// likely answers.
func askQuestions[T any](ctx context.Context, a *session.App, questions []session.Question[T], answers *T, flags *pflag.FlagSet) error {
	lines := bufio.NewReader(a.In)
	for _, q := range questions {
		answer := ""
		if q.Propose != nil {
			answer = q.Propose(answers)
		}
		switch flag := flags.Lookup(q.Flag); {
		case flag.Changed:
			answer = flag.Value.String()
		case q.Ask == "" || q.Known != nil && q.Known(answers):
			continue
		case a.Terminal:
			if err := q.AskUntilSet(ctx, a, answers, answer, lines); err != nil {
				return err
			}
			continue
		case q.Required:
			return session.UsageError("there is no terminal to prompt on, so pass --%s: %s", q.Flag, q.Help)
		}
		if err := q.Set(answers, answer); err != nil {
			return session.UsageError("--%s: %v", q.Flag, err)
		}
	}
	return nil
}
