package undertest

import (
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// OpenAgreeingTerminal returns a terminal at which "yes" has been typed already, and the person's end of it.
func OpenAgreeingTerminal(t *testing.T) (terminal, person *os.File) {
	t.Helper()

	person, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}

	number, err := unix.IoctlGetInt(int(person.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(person.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}

	terminal, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}

	if _, err := person.WriteString("yes\nyes\nyes\n"); err != nil {
		t.Fatal(err)
	}

	return terminal, person
}
