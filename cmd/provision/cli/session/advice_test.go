package session

import "testing"

func TestI9APrintedCommandRepeatsNoLogin(t *testing.T) {
	t.Parallel()
	const line = "provision status --cluster prod"
	if got := (Flags{State: "etcd://root:calvin@192.0.2.1:2379"}).PlaceCommand(line); got != line {
		t.Errorf("got %s", got)
	}
}
