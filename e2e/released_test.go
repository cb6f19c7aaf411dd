package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// releasedBinary builds the release named in .ci/released from Git's history, once.
// SLUICE_RELEASED_BINARY names a build of it that exists already.
var releasedBinary = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("SLUICE_RELEASED_BINARY"); path != "" {
		return path, nil
	}
	source, err := os.MkdirTemp("", "released-")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(source) }()
	path := filepath.Join(suiteDir, "sluice-released")
	build := exec.Command("sh", "-ec", `git archive "$(cat .ci/released)" | tar -x -C "$1"; cd "$1"; go build -buildvcs=false -o "$2" ./cmd/sluice`, "sh", source, path)
	build.Dir = ".."
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the released binary: %w\n%s", err, out)
	}
	return path, nil
})

// asReleased returns a wrapper for command that runs the released binary in place of
// the one under test.
func asReleased(t *testing.T) (wrap []string) {
	t.Helper()
	commit, err := os.ReadFile("../.ci/released")
	if err != nil {
		t.Fatal(err)
	}
	if exec.Command("git", "cat-file", "-e", strings.TrimSpace(string(commit))).Run() != nil {
		t.Skip("skipped: the released commit is not in this clone; run git fetch --unshallow")
	}
	path, err := releasedBinary()
	if err != nil {
		t.Fatal(err)
	}
	return []string{"sh", "-c", `shift; exec "$0" "$@"`, path}
}
