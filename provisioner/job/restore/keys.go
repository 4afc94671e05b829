package restore

import (
	"encoding/hex"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/job/backup/agekeys"
)

const codeSaveUnreadable = "save-unreadable"

// remainsRepository returns where the old databases are saved. Without backups, that is a folder beside the snapshot's file.
func (r *Restore) remainsRepository() (*backup.Repository, error) {
	if r.Backups != nil {
		return r.Backups, nil
	}
	return backup.New(backup.Config{}, backup.Plain{Folder: filepath.Dir(r.record.Snapshot)}, r.Request.Cluster, backup.OwnerOf(r.cluster))
}

func (r *Restore) remains() (backup.Remains, error) {
	repository, err := r.remainsRepository()
	if err != nil {
		return backup.Remains{}, err
	}
	return repository.Remains(r.Request.SaveRecipients, r.keys)
}

// unsaved returns the control planes whose database must be saved before the wipe.
func (r *Restore) unsaved() []plane {
	return planesThat(r.planes, func(p plane) bool { return r.wipes(p) && !r.record.NoSave && r.record.Saved[p.Node.Name] == "" })
}

// checkRemainsKey refuses to save what may be the newest data to a key that the operator cannot show (I12).
func (r *Restore) checkRemainsKey() ([]api.Obstacle, error) {
	if len(r.unsaved()) == 0 {
		return nil, nil
	}
	if _, err := r.remains(); !errors.Is(err, agekeys.ErrNoIdentity) {
		return nil, err
	}
	setting := "backup.recipients or the key that is derived from the etcd CA"
	if len(r.Request.SaveRecipients) > 0 {
		setting = "--save-recipient"
	}
	another := "run `age-keygen -o new-key.txt`, and add --identity new-key.txt --save-recipient \"$(age-keygen -y new-key.txt)\""
	if key := r.keys.PublicKey(); key != "" {
		another = "use the key at hand with --save-recipient " + key
	}
	return []api.Obstacle{obstacle(codeSaveUnreadable, "",
		fmt.Sprintf("the old database of %s would be encrypted to %s, and no identity at hand can read it back", planeNames(r.unsaved()), setting),
		fmt.Sprintf("pass the private key with --identity FILE; if it is lost, %s; or wipe without a copy, with --no-save", another))}, nil
}

// LockedHeaders returns the age headers for which a keyring had no key, as the API has them.
func LockedHeaders(keys *agekeys.Keyring) (headers []api.AgeHeader) {
	for _, locked := range keys.Locked() {
		var header api.AgeHeader
		for _, stanza := range locked {
			header.Stanzas = append(header.Stanzas, api.AgeStanza{Type: stanza.Type, Args: stanza.Args, Body: hex.EncodeToString(stanza.Body)})
		}
		headers = append(headers, header)
	}
	return headers
}
