package storetest

import (
	"os"
	"path/filepath"
	"testing"
)

func TestEtcdKeepsItsDataInTheGivenFolder(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	StartEtcd(t, Dir(dir))
	if _, err := os.Stat(filepath.Join(dir, "data", "member")); err != nil {
		t.Error(err)
	}
}
