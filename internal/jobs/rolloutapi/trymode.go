package rolloutapi

import (
	"fmt"
	"time"
)

// TryModeError says that a node runs the config of an interrupted rollout, which only Talos' timer can roll back.
type TryModeError struct {
	Node  string
	Until time.Time
}

func (e *TryModeError) Error() string {
	return fmt.Sprintf("%s is in try mode until Talos rolls it back; try again after %s", e.Node, e.Until.UTC().Format(time.RFC3339))
}
