package session

import (
	"context"
	"time"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/inventory"
)

// This file lets a command print its first result within three seconds, although a machine is silent.

// interimAfter leaves half a second for starting the program and for printing.
const interimAfter = 2500 * time.Millisecond

// IfLate calls interim in the background if the command has not called stop in time. stop waits for that call, and reports
// whether there was one. It must be called once.
func (a *App) IfLate(interim func()) (stop func() (wasLate bool)) {
	printed := make(chan struct{})

	timer := time.AfterFunc(time.Until(a.began.Add(interimAfter)), func() {
		defer close(printed)

		interim()
	})

	return func() bool {
		if timer.Stop() {
			return false
		}

		<-printed

		return true
	}
}

// Interject lets write print while there may be a line of progress. write must not log.
func (a *App) Interject(write func()) { a.Screen.withoutProgress(write) }

// TellAwaited says which of some nodes a late command is waiting for. ctx is from its memo.Share.
func (a *App) TellAwaited(ctx context.Context, nodes []inventory.Node) (stop func() (wasLate bool)) {
	return a.IfLate(func() {
		var answered, awaited []string

		contacts := memo.ListContacts(ctx)

		for _, n := range nodes {
			switch contact := contacts[n.IP]; {
			case contact.HasAnswered:
				answered = append(answered, n.Name)
			case contact.Open > 0:
				awaited = append(awaited, n.Name)
			}
		}

		switch {
		case len(awaited) == 0:
		case len(answered) == 0:
			a.Note("waiting for the Talos API of %s", FoldNames(awaited))
		default:
			a.Note("waiting for the Talos API of %s; responded: %s", FoldNames(awaited), FoldNames(answered))
		}
	})
}
