package install

import (
	"context"
	"regexp"
	"strings"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/pxe/httpboot"
)

// witness is a BMC that can tell what its machine said or did last.
type witness interface {
	LastWords(ctx context.Context) []string
}

var _ witness = (*bmc.Client)(nil)

// recording is the serial console of a boot. The zero value records nothing.
type recording struct {
	stop  func()
	token string // of this boot; the node forgets it when it is used
}

// startRecording is called before the power-on, so that the firmware's first line is in it.
func (bs *bmcSession) startRecording(ctx context.Context) {
	bs.stopRecording()
	bs.recording = recording{stop: bs.current.RecordConsole(ctx), token: bs.node.trace.currentToken()}
}

func (bs *bmcSession) stopRecording() {
	if bs.recording.stop != nil {
		bs.recording.stop()
	}
	bs.recording = recording{}
}

// inBoot reports whether a state lies between the power-on and maintenance.
func inBoot(s lifecycle.State) bool { return s == lifecycle.PowerCycled || s == lifecycle.Booting }

// endBoot ends the recording if a boot ends with the next state. The record keeps the last words of a
// boot that has failed until one succeeds.
func (bs *bmcSession) endBoot(ctx context.Context, next lifecycle.State) {
	n := bs.node

	switch {
	case inBoot(next):
		return
	case next.Rank() >= lifecycle.Maintenance.Rank() && !next.GivenUp():
		n.amend(func(r *store.Node) { r.LastWords = nil })
	case inBoot(n.State()) && !leavesNetwork(n.snapshot()): // the words of the network boot say more
		bs.keepLastWords(ctx)
	}
	bs.stopRecording()
}

func (bs *bmcSession) keepLastWords(ctx context.Context) {
	words := bs.askWitness(ctx)
	bs.node.amend(func(r *store.Node) { r.LastWords = words })
}

func (bs *bmcSession) askWitness(ctx context.Context) (words []string) {
	ctx, cancel := context.WithTimeout(ctx, bootReadTimeout)
	defer cancel()
	err := bs.read(ctx, func(b BMC) error {
		if w, can := b.(witness); can {
			for _, line := range w.LastWords(ctx) {
				words = append(words, withoutSecrets(line, bs.recording.token))
			}
		}
		return nil
	})
	if err != nil {
		bs.node.env.opts.Log.Info("could not read the last console output from the BMC", "node", bs.node.ID(), "error", err)
	}
	return words
}

var (
	// secretArgs are the kernel arguments that lead to a config, and those with a secret in their name.
	secretArgs = regexp.MustCompile(`(?i)(` + regexp.QuoteMeta(httpboot.ConfigArg) + `|talos\.config\.[\w.]+=|(?:token|secret|password)=)\S+`)
	// tokenLetters are those of rand.Text.
	tokenLetters = regexp.MustCompile(`[A-Z2-7]{6,}`)
)

// withoutSecrets hides what the kernel prints of its command line (I9). The pieces of a token are hidden
// too, because a console breaks long lines.
func withoutSecrets(line, token string) string {
	const hidden, tokenSize = "[redacted]", 26
	return tokenLetters.ReplaceAllStringFunc(secretArgs.ReplaceAllString(line, "${1}"+hidden), func(letters string) string {
		if len(letters) >= tokenSize || strings.Contains(token, letters) {
			return hidden
		}
		return letters
	})
}
