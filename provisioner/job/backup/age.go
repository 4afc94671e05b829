package backup

import (
	"io"

	"filippo.io/age"

	"github.com/talos-provision/provision/provisioner/job/backup/agekeys"
)

func parseRecipients(keys []string) ([]age.Recipient, error) {
	return agekeys.ParseRecipients("backup.recipients", keys)
}

// encrypted returns write with age in between.
func encrypted(recipients []age.Recipient, write func(io.Writer) error) func(io.Writer) error {
	return func(to io.Writer) error {
		sealed, err := age.Encrypt(to, recipients...)
		if err != nil {
			return err
		}
		if err := write(sealed); err != nil {
			return err
		}
		return sealed.Close()
	}
}
