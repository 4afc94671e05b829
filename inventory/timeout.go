package inventory

import "time"

var timeoutFormat = format{checkTimeout, pattern(`^\+?([0-9.]+[^0-9.\s]{1,2})+$`)}

func checkTimeout(v string) *problem {
	if d, err := time.ParseDuration(v); err != nil || d < time.Second || d > 24*time.Hour {
		return wrong(RuleInvalid, "use a duration from 1s to 24h, like 30m", "%q is not a timeout", v)
	}
	return nil
}
