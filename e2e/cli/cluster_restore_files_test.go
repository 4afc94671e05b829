package cli_test

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	agelib "filippo.io/age"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/api"
)

// databaseCopy returns the backup of prod without its checksum.
func (s restoreSite) databaseCopy() []byte {
	s.t.Helper()
	key, keyErr := os.ReadFile(s.key)
	stored, storedErr := os.ReadFile(s.files("prod/etcd-*")[0])
	identities, err := agelib.ParseIdentities(bytes.NewReader(key))
	if err = errors.Join(err, keyErr, storedErr); err != nil {
		s.t.Fatal(err)
	}
	plain, err := agelib.Decrypt(bytes.NewReader(stored), identities...)
	if err != nil {
		s.t.Fatal(err)
	}
	snapshot, err := io.ReadAll(plain)
	if err != nil {
		s.t.Fatal(err)
	}
	return snapshot[:len(snapshot)-sha256.Size]
}

// writeWithPassphrase returns a file with content in gzip in age.
func writeWithPassphrase(t *testing.T, content []byte, passphrase string) string {
	t.Helper()
	recipient, err := agelib.NewScryptRecipient(passphrase)
	if err != nil {
		t.Fatal(err)
	}
	recipient.SetWorkFactor(1)
	var stored bytes.Buffer
	sealed, err := agelib.Encrypt(&stored, recipient)
	if err != nil {
		t.Fatal(err)
	}
	compressed, file := gzip.NewWriter(sealed), filepath.Join(t.TempDir(), "db")
	_, err = compressed.Write(content)
	if err = errors.Join(err, compressed.Close(), sealed.Close()); err != nil {
		t.Fatal(err)
	}
	writeFile(t, file, stored.String())
	return file
}

func TestI9AProtectedCopyOfTheDatabaseIsVerifiedAndRestoredThroughADaemon(t *testing.T) {
	t.Parallel()
	s := newRestoreSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}})
	const passphrase = "correct horse"
	file := writeWithPassphrase(t, s.databaseCopy(), passphrase)
	typed := func(args ...string) result {
		return provisionAt(t, strings.NewReader(passphrase+"\n"), true, append(args, "prod", "--snapshot", file, "--config", s.ConfigFile())...)
	}
	s.provision("cluster", "backup", "verify", "prod", "--snapshot", file, "--identity", s.key).says(t, exitFailed, "no terminal")
	typed("cluster", "backup", "verify", "--identity", s.key).says(t, exitFailed, "--skip-hash-check")

	d := startDaemon(t, s.Fleet)
	var verified api.VerifiedSnapshot
	r := typed("cluster", "backup", "verify", "--identity", s.key, "--skip-hash-check", "-o", "json")
	if err := json.Unmarshal([]byte(r.out), &verified); err != nil || !verified.HashSkipped || !verified.OwnerChecked || !verified.Encrypted || verified.Location != file {
		t.Errorf("%+v: %v", r, err)
	}
	newKey, recipient := newAgeKey(t)
	restore := []string{"cluster", "restore", "--identity", newKey, "--skip-hash-check", "--accept-data-loss", "--yes"}
	typed(restore...).says(t, exitRefused, "refused (save-unreadable)", "--save-recipient "+recipient)
	typed(slices.Concat(restore, []string{"--save-recipient", recipient})...).says(t, exitDone)
	s.isRestored("backed up", 1, "node-01")
	s.provision("cluster", "backup", "verify", "prod", "--snapshot", s.files("prod/remains-*")[0], "--identity", newKey).says(t, exitDone)
	if d.stop(); strings.Contains(d.log.String(), "-KEY-") || strings.Contains(d.log.String(), passphrase) {
		t.Error("the log has a key")
	}

	edit(t, s.Fleet, "provision.yaml", "backup: {", "# backup: {")
	typed("cluster", "backup", "verify", "--identity", s.key, "--skip-hash-check").says(t, exitDone)
}

func TestI16RemovalAndReinstallationNameHostPathData(t *testing.T) {
	t.Parallel()
	const directory = "/var/lib/longhorn"
	s := newRestoreSite(t, fleet.Config{Kubernetes: true, TalosVersion: after, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 3}}})
	for node, command := range map[string][]string{
		"node-02": {"remove", "node-02"},
		"node-03": {"remove", "node-03", "--to-maintenance", "--accept-dhcp"},
		"node-04": {"install", "--node", "node-04", "--reinstall", "node-04", "--no-drain"},
	} {
		disk := s.machine(node).Disk
		if err := disk.Update(func(d *talosnode.DiskState) {
			d.HostFiles = []string{directory + "/replicas/a", "/var/log/audit/kube.log"}
		}); err != nil {
			t.Fatal(err)
		}
		command = append(command, "--cluster", "prod")
		if r := s.provision(append(command, "--yes")...); r.status == exitDone || !strings.Contains(r.out+r.err, "--wipe-volumes "+directory) || len(disk.State().HostFiles) != 2 {
			t.Errorf("%q without consent: %+v", command, r)
		}
		command = append(command, "--wipe-volumes", directory)
		if r := provisionAt(t, strings.NewReader("no\n"), true, append(command, "--config", s.ConfigFile())...); !strings.Contains(r.out+r.err, directory+" (user volume)") || !strings.Contains(r.err, "yes") {
			t.Errorf("the prompt of %q does not name the data: %+v", command, r)
		}
		if s.provision(append(command, "--yes")...).says(t, exitDone); len(disk.State().HostFiles) > 0 {
			t.Errorf("%q has left %q", command, disk.State().HostFiles)
		}
	}
}
