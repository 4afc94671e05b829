package versions

import (
	"cmp"
	"strconv"
	"time"
)

// Only the values of etcd's flags are checked. Try mode covers the other components, but etcd restarts with a reboot.

// findWrongType parses a value as Go's package flag does.
func findWrongType(f flag) (FlagFault, bool) {
	var err error
	var wanted string
	switch value := f.all[f.name]; flagTable()[listedFlag{typedInEtcd, f.component, f.name}] {
	case "Bool":
		wanted = "true or false"
		_, err = strconv.ParseBool(value)
	case "Duration":
		wanted = "a duration with a unit, such as 5s"
		_, err = time.ParseDuration(value)
	case "Int", "Int64":
		wanted = "a whole number without a unit"
		_, err = strconv.ParseInt(value, 0, 64)
	case "Uint", "Uint64":
		wanted = "a whole number without a sign or a unit"
		_, err = strconv.ParseUint(value, 0, 64)
	}
	return FlagFault{Flag: f.name, Reason: "has a value that etcd cannot parse", Remedy: "set it to " + wanted}, err != nil
}

// findBadEtcdTiming follows Config.Validate in etcd's server/embed/config.go.
func findBadEtcdTiming(f flag) (FlagFault, bool) {
	const heartbeatFlag, electionFlag, longestElection = "heartbeat-interval", "election-timeout", 50000
	if f.component != Etcd || f.name != heartbeatFlag && f.name != electionFlag {
		return FlagFault{}, false
	}
	heartbeat, errHeartbeat := strconv.ParseUint(cmp.Or(f.all[heartbeatFlag], "100"), 0, 32)
	election, errElection := strconv.ParseUint(cmp.Or(f.all[electionFlag], "1000"), 0, 32)
	if errHeartbeat != nil || errElection != nil {
		return FlagFault{}, false
	}
	fault := FlagFault{
		Flag: f.name, Reason: "is outside of etcd's limits",
		Remedy: "set election-timeout (default 1000) to at least 5 times heartbeat-interval (default 100), and to at most 50000",
	}
	return fault, heartbeat == 0 || election < 5*heartbeat || election > longestElection
}
