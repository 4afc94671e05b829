package racesplit

import (
	"regexp"
	"testing"
)

func TestATestThatIsNotListedKeepsTheRaceDetector(t *testing.T) {
	t.Parallel()
	pattern, err := buildPattern([]string{t.Name()})
	if err != nil {
		t.Fatal(err)
	}
	if listed := regexp.MustCompile(pattern); !listed.MatchString(t.Name()) || listed.MatchString(t.Name()+"Again") {
		t.Errorf("%s does not select exactly one test", pattern)
	}
}

func TestAListedTestMustExist(t *testing.T) {
	t.Parallel()
	if pattern, err := buildPattern([]string{t.Name(), "TestAListedTest"}); err == nil {
		t.Errorf("a stale list gives the pattern %s", pattern)
	}
}
