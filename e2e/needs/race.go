//go:build race

package needs

// Race tells whether the tests run with the race detector.
const Race = true
