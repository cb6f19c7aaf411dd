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
	// First: it has no encryption, backups, users or dead letters.
	First bool
	// Number counts the releases from 1.
	Number int
	// Live: the test runs the release, in place of unpacking what it once wrote. Only the last one is.
	Live   bool
	commit string
	binary func() (path string, err error)
}

// ThirdRelease is the Number of the first release with tiers, links, schemas, edge hosts and pauses.
const ThirdRelease = 3

// FourthRelease is the Number of the first release with packed stores (formats 5 and 6) and --tier-backup.
const FourthRelease = 4

// FifthRelease is the Number of the first release with data disks (formats 7 and 8), merged objects
// in the tier, delegation tokens, renames, and producer ids that differ between clusters.
const FifthRelease = 5

// SixthRelease is the Number of the first release with a broker 0, strict lakes, Iceberg tables, folders
// for a header's slashes, and stores in dataDirs.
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

// build builds the release from Git's history. A release never changes, so its binary stays in the
// user's cache, for the other folders of tests and for later runs.
func (r Release) build() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "sluice-releases")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	path := filepath.Join(dir, "sluice-"+r.name)
	return path, durable.WithDirLock(dir, func() error {
		if _, err := os.Stat(path); err == nil {
			return nil
		}
		source := filepath.Join(dir, r.commit)
		defer func() { _ = os.RemoveAll(source) }()
		unpack := exec.Command("sh", "-ec", `mkdir -p "$1"; git archive "$0" | tar -x -C "$1"`, r.commit, source)
		unpack.Dir = Root
		if out, err := unpack.CombinedOutput(); err != nil {
			return fmt.Errorf("unpack release %s: %w\n%s", r.name, err, out)
		}
		built := filepath.Join(source, "sluice") // an interrupted copy must not count as the binary
		if err := build(source, built, nil, "-buildvcs=false"); err != nil {
			return err
		}
		return os.Rename(built, path)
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
	if !r.Live && !recording() {
		t.Fatalf("a test may run only the last release; take what %s wrote from Release.Data", r.name)
	}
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

// ForAllReleases runs test as a parallel subtest for the stored data of each release. One more, "live",
// runs the last release: stored data has no running clients, and its files have lost their inodes.
func ForAllReleases(t *testing.T, test func(*testing.T, Release)) {
	t.Helper()
	for _, r := range mustListReleases(t) {
		r.run(t, r.name, test)
	}
	LastRelease(t).run(t, "live", test)
}

// ForEachRelease is ForAllReleases in .ci/full. Elsewhere it takes only the oldest data, and "live".
func ForEachRelease(t *testing.T, test func(*testing.T, Release)) {
	t.Helper()
	ForEachReleaseFrom(t, 1, test)
}

// ForEachReleaseFrom is ForEachRelease without the releases before that Number.
func ForEachReleaseFrom(t *testing.T, number int, test func(*testing.T, Release)) {
	t.Helper()
	for _, r := range mustListReleases(t)[number-1:] {
		r.run(t, r.name, func(t *testing.T, r Release) {
			if r.Number > number {
				tier.Full(t)
			}
			test(t, r)
		})
	}
	LastRelease(t).run(t, "live", test)
}

// ForRelease runs test as a parallel subtest for the stored data of the release with that Number.
func ForRelease(t *testing.T, number int, test func(*testing.T, Release)) {
	t.Helper()
	r := mustListReleases(t)[number-1]
	r.run(t, r.name, test)
}

func (r Release) run(t *testing.T, name string, test func(*testing.T, Release)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		test(t, r)
	})
}

// LastRelease is the newest release, the only one whose nodes may run beside those of this build.
func LastRelease(t *testing.T) Release {
	t.Helper()
	list := mustListReleases(t)
	last := list[len(list)-1]
	last.Live = true
	return last
}
