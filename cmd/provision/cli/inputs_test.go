package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/siderolabs/crypto/x509"
	talosconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/cmd/provision/cli/servicecmd"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/e2e/support/inputtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/safety/allowlist"
	"github.com/talos-provision/provision/provisioner/safety/hooks"
)

// fileUse is a setup in which a command reads the file of one field. FILE is that file, and DIR has valid credentials.
type fileUse struct {
	settings, node string
	// command is empty for the checks of a rollout and the git remote, for which a command would wait.
	command string
}

const (
	validating  = "inventory validate"
	withBMC     = "bmc: {address: 'https://127.0.0.1:1', username: a, "
	withRole    = "labels: {role: worker}\n"
	withBundle  = withRole + "talosVersion: v1.13.9\nversionContract: v1.13\nkubernetesVersion: v1.35.0\nclusterEndpoint: https://192.0.2.1:6443\n"
	withConfig  = "machineConfig: DIR/config.yaml\n"
	withEtcd    = "state: 'etcd+tls://127.0.0.1:1/a'\netcd: "
	withClient  = "client: {server: 'https://127.0.0.1:1', "
	withAdmin   = "admin: {listen: '127.0.0.1:0', "
	withFactory = "assets: {factory: 'https://127.0.0.1:1', cache: DIR/cache, "
	withS3      = "backup: {recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p], s3: {endpoint: 'https://127.0.0.1:1', bucket: etcd, accessKeyID: a, "
	overHTTPS   = "serve: {git: {url: 'https://127.0.0.1:1/a.git', "
	overSSH     = "serve: {git: {url: 'ssh://git@127.0.0.1:1/a.git', "
	withCheck   = "upgrade: {checks: [{name: a, prometheus: {url: 'https://127.0.0.1:1', alert: A, "
	withHook    = "upgrade: {hooks: [{name: a, around: node, "
	pulling     = "assets pull --talos-version v1.13.9 --schematic 376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"
)

// fileUses has each field of the inventory, and each key of provision.yaml with the prefix "settings.", that names a file.
var fileUses = map[string]fileUse{
	"bmc.caFile":                          {node: withBMC + "passwordFile: DIR/token, caFile: FILE}", command: "bmc power status n1"},
	"bmc.passwordFile":                    {node: withBMC + "passwordFile: FILE}", command: "bmc power status n1"},
	"bootstrap.manifests":                 {node: withConfig + "bootstrap: [{name: a, manifests: FILE}]", command: validating},
	"configPatches":                       {node: withConfig + "configPatches: [FILE]", command: validating},
	"extraConfigPatches":                  {node: withConfig + "extraConfigPatches: [FILE]", command: validating},
	"dataFiles":                           {node: withConfig + "dataFiles: [FILE]", command: validating},
	"machineConfig":                       {node: "machineConfig: FILE", command: validating},
	"schematic":                           {node: "schematic: FILE", command: validating},
	"secretsBundle":                       {node: withBundle + "secretsBundle: FILE", command: validating},
	"talosconfig":                         {node: withConfig + "talosconfig: FILE", command: validating},
	"upgrade.checks.prometheus.caFile":    {node: withCheck + "caFile: FILE}}]}"},
	"upgrade.checks.prometheus.tokenFile": {node: withCheck + "tokenFile: FILE}}]}"},
	"upgrade.hooks.after.jobFile":         {node: withHook + "after: {jobFile: FILE}}]}", command: validating},
	"upgrade.hooks.before.jobFile":        {node: withHook + "before: {jobFile: FILE}}]}", command: validating},

	"settings.admin.certFile":                      {settings: withAdmin + "certFile: FILE, keyFile: DIR/key.pem}", command: "serve"},
	"settings.admin.clientCAFile":                  {settings: withAdmin + "certFile: DIR/cert.pem, keyFile: DIR/key.pem, clientCAFile: FILE}", command: "serve"},
	"settings.admin.keyFile":                       {settings: withAdmin + "certFile: DIR/cert.pem, keyFile: FILE}", command: "serve"},
	"settings.admin.readTokenFile":                 {settings: withAdmin + "tokenFile: DIR/token, readTokenFile: FILE}", command: "serve"},
	"settings.admin.tokenFile":                     {settings: withAdmin + "tokenFile: FILE}", command: "serve"},
	"settings.assets.caFile":                       {settings: withFactory + "caFile: FILE}", command: pulling},
	"settings.assets.passwordFile":                 {settings: withFactory + "username: a, passwordFile: FILE}", command: pulling},
	"settings.assets.tokenFile":                    {settings: withFactory + "tokenFile: FILE}", command: pulling},
	"settings.backup.s3.caFile":                    {settings: withS3 + "secretKeyFile: DIR/token, caFile: FILE}}", command: "cluster backup list prod"},
	"settings.backup.s3.secretKeyFile":             {settings: withS3 + "secretKeyFile: FILE}}", command: "cluster backup list prod"},
	"settings.client.caFile":                       {settings: withClient + "caFile: FILE}", command: "status"},
	"settings.client.certFile":                     {settings: withClient + "certFile: FILE, keyFile: DIR/key.pem}", command: "status"},
	"settings.client.keyFile":                      {settings: withClient + "certFile: DIR/cert.pem, keyFile: FILE}", command: "status"},
	"settings.client.tokenFile":                    {settings: withClient + "tokenFile: FILE}", command: "status"},
	"settings.etcd.caFile":                         {settings: withEtcd + "{caFile: FILE}", command: "status"},
	"settings.etcd.certFile":                       {settings: withEtcd + "{certFile: FILE, keyFile: DIR/key.pem}", command: "status"},
	"settings.etcd.keyFile":                        {settings: withEtcd + "{certFile: DIR/cert.pem, keyFile: FILE}", command: "status"},
	"settings.serve.git.caFile":                    {settings: overHTTPS + "caFile: FILE}}"},
	"settings.serve.git.keyFile":                   {settings: overSSH + "keyFile: FILE, knownHosts: DIR/token}}"},
	"settings.serve.git.knownHosts":                {settings: overSSH + "keyFile: DIR/key.pem, knownHosts: FILE}}"},
	"settings.serve.git.tokenFile":                 {settings: overHTTPS + "tokenFile: FILE}}"},
	"settings.serve.git.verifyKeys":                {settings: overHTTPS + "verifyKeys: [FILE]}}"},
	"settings.upgrade.checks.prometheus.caFile":    {settings: withCheck + "caFile: FILE}}]}"},
	"settings.upgrade.checks.prometheus.tokenFile": {settings: withCheck + "tokenFile: FILE}}]}"},
	"settings.upgrade.hooks.after.jobFile":         {settings: withHook + "after: {jobFile: FILE}}]}"},
	"settings.upgrade.hooks.before.jobFile":        {settings: withHook + "before: {jobFile: FILE}}]}"},
	"settings.webhooks.caFile":                     {settings: "webhooks: [{url: 'https://127.0.0.1:1', secretFile: DIR/secret, caFile: FILE}]", command: "serve"},
	"settings.webhooks.secretFile":                 {settings: "webhooks: [{url: 'https://127.0.0.1:1', secretFile: FILE}]", command: "serve"},
	"settings.webhooks.urlFile":                    {settings: "webhooks: [{urlFile: FILE, secretFile: DIR/secret}]", command: "serve"},
}

// folderKeys are the paths of provision.yaml that name a directory.
var folderKeys = []string{"assets.cache", "backup.folder", "inventory", "ipxeDir", "local", "state", "upgrade.snapshots"}

// settingsPaths returns the keys below a type of provision.yaml that are paths.
func settingsPaths(t reflect.Type, key string) (keys []string) {
	switch {
	case t.Kind() == reflect.Slice:
		return settingsPaths(t.Elem(), key)
	case t.Kind() == reflect.String && settings.IsPath(key) && !slices.Contains(folderKeys, key):
		return []string{"settings." + key}
	case t.Kind() == reflect.Struct:
		for field := range t.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
			keys = append(keys, settingsPaths(field.Type, strings.TrimPrefix(key+"."+name, "."))...)
		}
	}
	return keys
}

type fieldSchema struct {
	Properties map[string]fieldSchema `json:"properties"`
	Items      *fieldSchema           `json:"items"`
}

// paths returns the fields for which the allowlist wants a path. A test of that package has each field classified.
func (s fieldSchema) paths(field string) (fields []string) {
	if s.Items != nil {
		return s.Items.paths(field)
	}
	for key, below := range s.Properties {
		fields = append(fields, below.paths(strings.TrimPrefix(field+"."+key, "."))...)
	}
	if (allowlist.Allowed{field: {"/a"}}).Check() == nil && (allowlist.Allowed{field: {"a"}}).Check() != nil {
		fields = append(fields, field)
	}
	return fields
}

// read runs the use with a file, and returns what it printed.
func (u fileUse) read(t *testing.T, content string) string {
	t.Helper()
	dir := t.TempDir()
	ca, err := x509.NewSelfSignedCertificateAuthority(x509.ECDSA(true))
	if err = cmp.Or(err, os.MkdirAll(filepath.Join(dir, "nodes/prod"), 0o700)); err != nil {
		t.Fatal(err)
	}
	fill, config := strings.NewReplacer("FILE", filepath.Join(dir, "file"), "DIR", dir), filepath.Join(dir, "provision.yaml")
	for name, text := range map[string]string{
		"file": content, "token": "0123456789abcdef", "secret": "whsec_" + strings.Repeat("AAAA", 8), "config.yaml": "version: v1alpha1\nmachine: {type: worker}\n",
		"snponly.efi": "autoexec.ipxe", "undionly.kpxe": "-", "cert.pem": string(ca.CrtPEM), "key.pem": string(ca.KeyPEM),
		"nodes/prod/n1.yaml": "serial: A1\n" + fill.Replace(u.node),
		"provision.yaml":     fill.Replace("inventory: DIR/nodes\nlocal: DIR/local\nipxeDir: DIR\ndhcp: {mode: 'off'}\ntftp: {listen: '127.0.0.1:0'}\nhttp: {listen: '127.0.0.1:0'}\nnetwork: {address: 127.0.0.1}\n" + u.settings + "\n" + map[bool]string{false: "state: DIR/state"}[strings.HasPrefix(u.settings, "state:")]),
	} {
		clitest.WriteFile(t, filepath.Join(dir, name), text)
	}
	if u.command == "" {
		return readWithoutCommand(t, config)
	}
	r := provision(t, append(strings.Fields(u.command), "--config", config)...)
	return strings.ReplaceAll(r.out+r.err, dir, "DIR")
}

func readWithoutCommand(t *testing.T, config string) string {
	t.Helper()
	c, err := settings.Load(config, settings.Overrides{})
	if err != nil {
		t.Fatal(err)
	}
	if c.Serve.Git.URL != "" {
		remote, err := servicecmd.NewGitSource(c.Serve.Git, t.TempDir(), source.Options{})
		if err == nil {
			_, err = remote.Load(t.Context())
		}
		return fmt.Sprint(err)
	}
	tree, findings, err := inventory.Load(c.Inventory)
	if err != nil || findings.HasErrors() {
		t.Fatal(findings, err)
	}
	set := hooks.Set{Checks: c.Upgrade.Checks, Hooks: c.Upgrade.Hooks, LookTimeout: time.Minute}
	if own := tree.Nodes[0].Upgrade; own != nil {
		set.Checks = own.Checks
	}
	return fmt.Sprint(set.Check(), set.Look(t.Context(), nil))
}

func TestEveryFileThatCanBeNamedPassesTheOneReader(t *testing.T) {
	t.Parallel()
	var root fieldSchema
	text, err := inventory.Schema()
	if err = cmp.Or(err, json.Unmarshal(text, &root)); err != nil {
		t.Fatal(err)
	}
	fields := slices.Concat(root.paths(""), settingsPaths(reflect.TypeFor[settings.File](), ""), []string{"schematic", "extraConfigPatches"})
	if known := slices.Sorted(maps.Keys(fileUses)); !slices.Equal(known, slices.Sorted(slices.Values(fields))) {
		t.Errorf("each field that names a file needs a row in fileUses:\nfields %v\nrows   %v", slices.Sorted(slices.Values(fields)), known)
	}
	for field, use := range fileUses {
		t.Run(field, func(t *testing.T) {
			t.Parallel()
			if got := use.read(t, inputtest.Locked); !strings.Contains(got, "is encrypted with git-crypt") {
				t.Errorf("the file bypasses internal/input:\n%s", got)
			}
		})
	}
}

func TestEveryKindOfYAMLFileRefusesAnAliasBomb(t *testing.T) {
	t.Parallel()
	for field, use := range fileUses {
		if use.command != validating {
			continue
		}
		for name, bomb := range inputtest.Bombs() {
			if got := use.read(t, bomb); !strings.Contains(got, "with its aliases expanded") {
				t.Errorf("%s with %s:\n%.500s", field, name, got)
			}
		}
	}
	for name, bomb := range inputtest.Bombs() {
		for _, use := range []fileUse{{settings: bomb, command: validating}, {node: bomb, command: validating}} {
			if got := use.read(t, ""); !strings.Contains(got, "with its aliases expanded") {
				t.Errorf("%s as provision.yaml or a node file:\n%.500s", name, got)
			}
		}
	}
}

func newBundle(t testing.TB) string {
	t.Helper()
	bundle, err := secrets.NewBundle(secrets.NewClock(), talosconfig.TalosVersionCurrent, secrets.WithECDSAServiceAccountKey())
	text, errText := yaml.Marshal(bundle)
	if err = cmp.Or(err, errText); err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestEveryKindOfYAMLFileMeansTheSameInEveryEncoding(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "nodes/prod"), 0o700); err != nil {
		t.Fatal(err)
	}
	files := map[string]string{
		"provision.yaml":            "state: " + dir + "/state\ninventory: " + dir + "/nodes\n",
		"nodes/prod/_defaults.yaml": withBundle + "secretsBundle: ../../secrets.yaml\nschematic: ../../schematic.yaml\ninstallDisk: /dev/sda\n" + withHook + "before: {jobFile: ../../job.yaml}}]}\n",
		"nodes/prod/n1.yaml":        "serial: A1\nconfigPatches: [../../patch.yaml, ../../patch.yaml.tmpl]\ndataFiles: [../../data.yaml]\n",
		"secrets.yaml":              newBundle(t),
		"schematic.yaml":            "customization:\n  extraKernelArgs:\n    - quiet\n",
		"job.yaml":                  "apiVersion: batch/v1\nkind: Job\nmetadata: {name: a}\nspec: {template: {spec: {containers: []}}}\n",
		"data.yaml":                 "motd: |\n  café\n  open\n",
		"patch.yaml":                "machine:\n  sysctls: {a.b: 'café'}\n---\napiVersion: v1alpha1\nkind: KmsgLogConfig\nname: second\nurl: udp://127.0.0.1:1\n",
		"patch.yaml.tmpl":           "machine:\n  env:\n    MOTD: {{ .data.motd | quote }}\n",
	}
	results := func(variant string) string {
		for name, text := range files {
			clitest.WriteFile(t, filepath.Join(dir, name), cmp.Or(inputtest.Variants(text)[variant], text))
		}
		var all strings.Builder
		for _, command := range []string{"inventory validate", "inventory show n1", "config render n1"} {
			r := provision(t, append(strings.Fields(command), "--config", filepath.Join(dir, "provision.yaml"))...)
			fmt.Fprintln(&all, r.status, r.out) // stderr has progress lines if the machine is busy
		}
		return all.String()
	}
	clean := results("clean")
	for _, want := range []string{"errors: 0", "quiet", "a.b: café", "name: second", "  open"} {
		if !strings.Contains(clean, want) {
			t.Fatalf("the clean files lack %q:\n%.2000s", want, clean)
		}
	}
	for variant := range inputtest.Variants("") {
		if got := results(variant); got != clean {
			t.Errorf("%s:\n%.2000s", variant, got)
		}
	}
}
