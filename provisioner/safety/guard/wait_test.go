package guard

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestAPermanentErrorEndsTheRetries(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		errFinal := errors.New("rejected")
		calls := 0
		err := Retry(t.Context(), time.Now().Add(time.Hour), time.Second, func() error {
			calls++
			if calls < 3 {
				return errors.New("not yet")
			}
			return Permanent(errFinal)
		})
		if !errors.Is(err, errFinal) || calls != 3 {
			t.Errorf("%d calls end with %v", calls, err)
		}
	})
}
