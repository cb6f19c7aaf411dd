package e2e

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// release is a commit that .ci/released lists.
type release struct {
	name string // the commit, shortened
	// first: it has no encryption and no backups, and its nodes always connect directly.
	first  bool
	commit string
	binary func() (path string, err error)
}

// releases are oldest first.
var releases = sync.OnceValues(func() (list []release, err error) {
	text, err := os.ReadFile("../.ci/released")
	for i, commit := range strings.Fields(string(text)) {
		r := release{name: commit[:8], first: i == 0, commit: commit}
		r.binary = sync.OnceValues(r.build)
		list = append(list, r)
	}
	return list, err
})

// build builds the release from Git's history. SLUICE_RELEASES names a directory that keeps
// such builds between runs, as sluice-NAME.
func (r release) build() (string, error) {
	path := filepath.Join(cmp.Or(os.Getenv("SLUICE_RELEASES"), suiteDir), "sluice-"+r.name)
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	source, err := os.MkdirTemp(filepath.Dir(path), "released-")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(source) }()
	build := exec.Command("sh", "-ec", `git archive "$0" | tar -x -C "$1"; go -C "$1" build -buildvcs=false -o built ./cmd/sluice; mv "$1/built" "$2"`, r.commit, source, path)
	build.Dir = ".."
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build release %s: %w\n%s", r.name, err, out)
	}
	return path, nil
}

// wrap returns a wrapper for command that runs the release in place of the binary under test.
func (r release) wrap(t *testing.T) []string {
	t.Helper()
	if exec.Command("git", "cat-file", "-e", r.commit).Run() != nil {
		t.Skipf("skipped: release %s is not in this clone; run git fetch --unshallow", r.name)
	}
	path, err := r.binary()
	if err != nil {
		t.Fatal(err)
	}
	return []string{"sh", "-c", `shift; exec "$0" "$@"`, path}
}

func mustListReleases(t *testing.T) []release {
	t.Helper()
	list, err := releases()
	if err != nil || len(list) == 0 {
		t.Fatalf("no releases in .ci/released: %v", err)
	}
	return list
}

// forEachRelease runs test as a parallel subtest for each release.
func forEachRelease(t *testing.T, test func(*testing.T, release)) {
	t.Helper()
	for _, r := range mustListReleases(t) {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}

// asReleased is wrap of the first release, for tests of what that one lacks.
func asReleased(t *testing.T) (wrap []string) {
	t.Helper()
	return mustListReleases(t)[0].wrap(t)
}
