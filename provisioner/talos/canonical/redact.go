package canonical

import (
	"regexp"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"github.com/siderolabs/talos/pkg/machinery/config/encoder"
)

// LoginInURL matches a secret that Talos does not redact. It is one even in a plain patch, because logs and comments may
// have more readers than the repository.
var LoginInURL = regexp.MustCompile(`://[^/\s]+@`)

// Redactor tells the secrets of a document by Talos' own rules: they are what differs between Plain and Redacted.
type Redactor struct{ document *container.Container }

// NewRedactor reads a document of a config or a patch, without its deletions.
func NewRedactor(document []byte) (Redactor, error) {
	loaded, err := configloader.NewFromBytes(document, configloader.WithAllowPatchDelete())
	if err != nil {
		return Redactor{}, err
	}
	left, err := container.New(slices.DeleteFunc(loaded.Documents(), func(d config.Document) bool {
		_, deletes := d.(configloader.Selector) // it cannot be encoded
		return deletes
	})...)
	return Redactor{left}, err
}

// Plain returns the document as Talos writes it.
func (r Redactor) Plain() ([]byte, error) {
	return r.document.EncodeBytes(encoder.WithComments(encoder.CommentsDisabled))
}

// Redacted is Plain with a placeholder for each secret.
func (r Redactor) Redacted() ([]byte, error) {
	return r.document.RedactSecrets("REDACTED").EncodeBytes(encoder.WithComments(encoder.CommentsDisabled))
}
