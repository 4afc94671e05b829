package api

// StateCheck is the name of the Check that fails if the state cannot be reached or written.
const StateCheck = "state"

// Check is the result of one health check.
type Check struct {
	Name string `json:"name"`
	OK   bool   `json:"ok"`
	// Vital means that the process should be restarted if the check fails. Then /healthz fails as
	// well as /readyz.
	Vital bool `json:"vital,omitempty"`
	// Warns means that the check counts as passed, but that a person should look at it.
	Warns bool `json:"warns,omitempty"`
	// What describes the state in words.
	What string `json:"what,omitempty"`
}

// Health is the answer of /healthz and /readyz. OK agrees with the status code. Checks is empty for
// callers who may not read the API.
type Health struct {
	OK     bool    `json:"ok"`
	Checks []Check `json:"checks"`
}
