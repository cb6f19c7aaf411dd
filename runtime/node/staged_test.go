package node_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestFilesStagedByAnAgentThatIsGoneAreReported(t *testing.T) {
	dir := filepath.Join(place(t), "data")
	n := start(t, dir)
	defer stop(t, n)
	if err := os.CopyFS(filepath.Join(dir, "staging"), fstest.MapFS{"old/k1/ID": {Data: []byte("event\n")}}); err != nil {
		t.Fatal(err)
	}
	if w := n.Reporter.Status().Warnings; len(w) != 1 || !strings.Contains(w[0].Reason, "1 files staged for S3 wait until agent old") {
		t.Errorf("the warnings are %+v", w)
	}
}
