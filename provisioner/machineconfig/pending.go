package machineconfig

// Pending is a key whose new value a node has, but which has had no effect yet (I21). It has no value (I9).
type Pending struct {
	Path   string `json:"path"`
	Effect Effect `json:"effect"`
	// Needs says what makes it take effect.
	Needs string `json:"needs"`
}

// String returns the path and what it needs.
func (p Pending) String() string { return p.Path + " needs " + p.Needs }
