package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// Release is a commit that .ci/released lists.
type Release struct {
	name string // the commit, shortened
	// First: it has no encryption and no backups, and its nodes always connect directly.
	First bool
	// Number counts the releases from 1.
	Number int
	commit string
	binary func() (path string, err error)
}

// ThirdRelease is the Number of the first release with tiers, links, schemas, edge hosts, and
// direct connections on the cluster port.
const ThirdRelease = 3

// FourthRelease is the Number of the first release with packed stores (formats 5 and 6) and --tier-backup.
const FourthRelease = 4

// FifthRelease is the Number of the first release with data disks (formats 7 and 8), merged objects
// in the tier, delegation tokens, renames, and producer ids that differ between clusters.
const FifthRelease = 5

// SixthRelease is the Number of the first release with a broker 0, strict lakes, folders for a header's
// slashes, and stores in dataDirs.
const SixthRelease = 6

// releases are oldest first.
var releases = sync.OnceValues(func() (list []Release, err error) {
	text, err := os.ReadFile(Root + "/.ci/released")
	for i, commit := range strings.Fields(string(text)) {
		r := Release{name: commit[:8], First: i == 0, Number: i + 1, commit: commit}
		r.binary = sync.OnceValues(r.build)
		list = append(list, r)
	}
	return list, err
})

// build builds the release from Git's history. Its source always lies at the same path, so that
// Go's build cache has the binary for the other folders of tests and for later runs.
func (r Release) build() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir, path := filepath.Join(cache, "sluice-releases"), filepath.Join(SuiteDir, "sluice-"+r.name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	return path, durable.WithDirLock(dir, func() error {
		source := filepath.Join(dir, r.commit)
		defer func() { _ = os.RemoveAll(source) }()
		unpack := exec.Command("sh", "-ec", `mkdir -p "$1"; git archive "$0" | tar -x -C "$1"`, r.commit, source)
		unpack.Dir = Root
		if out, err := unpack.CombinedOutput(); err != nil {
			return fmt.Errorf("unpack release %s: %w\n%s", r.name, err, out)
		}
		return build(source, path, nil, "-buildvcs=false")
	})
}

// Wrap returns a wrapper for Command that runs the release in place of the binary under test.
func (r Release) Wrap(t *testing.T) []string {
	t.Helper()
	return []string{"sh", "-c", `shift; exec "$0" "$@"`, r.Binary(t)}
}

// Binary builds the release, once, and returns its path.
func (r Release) Binary(t *testing.T) string {
	t.Helper()
	if exec.Command("git", "cat-file", "-e", r.commit).Run() != nil {
		t.Skipf("skipped: release %s is not in this clone; run git fetch --unshallow", r.name)
	}
	path, err := r.binary()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func mustListReleases(t *testing.T) []Release {
	t.Helper()
	list, err := releases()
	if err != nil || len(list) == 0 {
		t.Fatalf("no releases in .ci/released: %v", err)
	}
	return list
}

// ForEachRelease runs test as a parallel subtest for each release. Each costs a build, so only
// .ci/full has those between the first and the last.
func ForEachRelease(t *testing.T, test func(*testing.T, Release)) {
	t.Helper()
	ForEachReleaseFrom(t, 1, test)
}

// ForEachReleaseFrom is ForEachRelease without the releases before that Number.
func ForEachReleaseFrom(t *testing.T, number int, test func(*testing.T, Release)) {
	t.Helper()
	list := mustListReleases(t)
	for _, r := range list[number-1:] {
		t.Run(r.name, func(t *testing.T) {
			if !r.First && r.Number < len(list) {
				tier.Full(t)
			}
			t.Parallel()
			test(t, r)
		})
	}
}

// LastRelease is the newest release.
func LastRelease(t *testing.T) Release {
	t.Helper()
	list := mustListReleases(t)
	return list[len(list)-1]
}

// ReleaseBefore is the last release without the features of that Number.
func ReleaseBefore(t *testing.T, number int) Release {
	t.Helper()
	return mustListReleases(t)[number-2]
}

// AsReleased is Wrap of the first release, for tests of what that one lacks.
func AsReleased(t *testing.T) (wrap []string) {
	t.Helper()
	if os.Getenv(KeyFileVariable) != "" {
		t.Skip("skipped: the first release has no encryption at rest")
	}
	return mustListReleases(t)[0].Wrap(t)
}
