package servicecmd

import (
	"testing"
	"time"
)

func TestTheDaemonsCertificateIsDueFromThirtyDaysBeforeItsEnd(t *testing.T) {
	t.Parallel()
	now := time.Date(2027, time.March, 1, 0, 0, 0, 0, time.UTC)
	for days, want := range map[int]bool{31: false, 29: true, -1: true} {
		if text, isDue := describeCertificate(now.AddDate(0, 0, days), now); isDue != want {
			t.Errorf("with %d days left, it is due: %t (%s)", days, isDue, text)
		}
	}
}
