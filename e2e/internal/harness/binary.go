package harness

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/internal/durable"
)

// Root is the repository, seen from a folder of tests.
const Root = "../.."

var binary string

// Binary is the sluice under test: built from this tree, or named by SLUICE_BINARY.
func Binary() string {
	dependOnSources()
	return binary
}

// dependOnSources keeps go test from answering "(cached)" after a change to the binary, which no
// test imports. It notes the directories that a running test reads, but not those of TestMain.
var dependOnSources = sync.OnceFunc(func() {
	_ = filepath.WalkDir(Root, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && slices.Contains([]string{".git", "node_modules", "data", "docs"}, d.Name()) {
			return fs.SkipDir
		}
		return nil
	})
})

func findBinary() (string, error) {
	if path := os.Getenv("SLUICE_BINARY"); path != "" {
		return path, nil
	}
	path := filepath.Join(SuiteDir, "sluice")
	return path, BuildTo(path)
}

// BuildTo builds the binary, with the race detector when SLUICE_RACE is set: a
// race it finds is in its messages, and in its exit code.
func BuildTo(path string, flags ...string) error {
	// Otherwise cgo stays as the tests have it: another value would compile every dependency twice.
	env := os.Environ()
	if os.Getenv("SLUICE_RACE") != "" {
		env, flags = append(env, "CGO_ENABLED=1"), append(flags, "-race")
	}
	return durable.WithDirLock(filepath.Join(Root, "cmd", "sluice"), func() error { return build(Root, path, env, flags...) })
}

// build copies the binary of a source tree to path. Unlike go build, go run keeps what it links in
// Go's build cache, so the demo and all folders of tests share one build, and it is never stale.
func build(tree, path string, env []string, flags ...string) error {
	c := exec.Command("go", slices.Concat([]string{"run", "-exec=cp"}, flags, []string{"./cmd/sluice", path})...)
	c.Dir, c.Env = tree, env
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("build the binary: %w\n%s", err, out)
	}
	return nil
}
