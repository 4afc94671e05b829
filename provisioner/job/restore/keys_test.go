package restore

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"golang.org/x/crypto/ssh"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/job/backup/agekeys"
)

// savedData decrypts the copy of cp-1's database.
func (s *site) savedData(key age.Identity) string {
	s.t.Helper()
	stored, err := os.ReadFile(s.remains("cp-1")[0])
	must(s.t, err)
	plain, err := age.Decrypt(bytes.NewReader(stored), key)
	must(s.t, err)
	data, err := io.ReadAll(plain)
	must(s.t, err)
	return dataOf(data)
}

func TestI12TheLastCopyIsNotSavedToALostKey(t *testing.T) {
	t.Parallel()
	for _, remedy := range []string{"--save-recipient", "--no-save"} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			s.loseQuorum()
			atHand, err := age.GenerateX25519Identity()
			must(t, err)
			request := api.RestoreRequest{Snapshot: s.writeFile(snapshotOf("prod", "old")), Identities: api.Identities(atHand.String())}
			plan := s.plan(request)
			if len(plan.Refusals) != 1 || plan.Refusals[0].Code != "save-unreadable" || plan.Digest != "" {
				t.Fatalf("the plan is %+v", plan)
			}
			if request.NoSave = remedy == "--no-save"; !request.NoSave {
				request.SaveRecipients = regexp.MustCompile(`--save-recipient (\w+)`).FindStringSubmatch(plan.Refusals[0].Hint)[1:]
			}
			must(t, s.restore(t.Context(), request))
			if s.recovered != "old" || request.NoSave != (len(s.remains("")) == 0) || !request.NoSave && s.savedData(atHand) != "newer" {
				t.Errorf("%s has recovered %q, and saved %q", remedy, s.recovered, s.remains(""))
			}
		})
	}
}

func TestI12AnotherRecipientNeedsItsKeyToo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.loseQuorum()
		other, err := age.GenerateX25519Identity()
		must(t, err)
		if plan := s.plan(api.RestoreRequest{SaveRecipients: []string{other.Recipient().String()}}); len(plan.Refusals) != 1 || plan.Refusals[0].Code != "save-unreadable" {
			t.Errorf("the plan is %+v", plan)
		}
	})
}

// damageUploads changes a copy that is being written, as a bad disk does.
func (s *site) damageUploads() {
	entries, err := os.ReadDir(s.backups.Location())
	must(s.t, err)
	for _, entry := range entries {
		if strings.Contains(entry.Name(), "remains-") {
			file, err := os.OpenFile(s.backups.Location()+"/"+entry.Name(), os.O_WRONLY, 0)
			must(s.t, err)
			_, err = file.WriteAt([]byte("bit rot"), 40)
			must(s.t, errors.Join(err, file.Close()))
		}
	}
}

func TestI21NothingIsWipedIfTheCopyCannotBeReadBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.loseQuorum()
		s.duringCopy = s.damageUploads
		if err := s.restore(t.Context(), api.RestoreRequest{}); !errors.Is(err, backup.ErrStorage) || slices.Max(s.wipes()) > 0 || s.unfinished() {
			t.Errorf("%v, with the wipes %v", err, s.wipes())
		}
	})
}

func TestAnSSHKeyThatStaysWithTheCommandRestoresAndReadsBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		public, private, err := ed25519.GenerateKey(nil)
		must(t, err)
		sshPublic, err := ssh.NewPublicKey(public)
		must(t, err)
		keyFile, err := ssh.MarshalPrivateKey(private, "")
		must(t, err)
		config := backup.Config{Recipients: []string{string(ssh.MarshalAuthorizedKey(sshPublic))}, Folder: s.folder, Keep: 5}
		s.backups, err = backup.New(config, backup.Plain{}, "prod", func() (backup.Owner, error) { return backup.Owner{ID: s.clusterID}, nil })
		must(t, errors.Join(err, config.Check()))
		s.backUp("for SSH")
		s.loseQuorum()

		var keys agekeys.Unlocker
		must(t, keys.Add("id_ed25519", pem.EncodeToMemory(keyFile)))
		for _, locked := range s.plan(api.RestoreRequest{}).Locked {
			stanza := locked.Stanzas[0]
			body, err := hex.DecodeString(stanza.Body)
			must(t, err)
			_, err = keys.Unlock(agekeys.Header{{Type: stanza.Type, Args: stanza.Args, Body: body}})
			must(t, err)
		}
		must(t, s.restore(t.Context(), api.RestoreRequest{Identities: api.Identities(keys.Shared())}))
		identity, err := agessh.NewEd25519Identity(private)
		must(t, err)
		if s.recovered != "for SSH" || s.savedData(identity) != "newer" {
			t.Errorf("recovered %q", s.recovered)
		}
	})
}
