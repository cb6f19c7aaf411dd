// Package harness is what the tests in the folders of e2e share: the binary under test, its
// processes, nodes and clusters, their clients and faults, and waiting. e2e/README.md has a map.
package harness

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// SuiteDir holds what tests share, until all have ended.
var SuiteDir string

// seed is what every choice of this run follows from.
var seed = rand.Uint64N(1 << 32)

// Seed is that of this run: SLUICE_SEED, or a random one.
func Seed() uint64 { return seed }

// Main is the TestMain of each folder of tests.
func Main(m *testing.M) {
	becomeSandboxShell()
	peers.Isolate()
	os.Exit(run(m))
}

func run(m *testing.M) int {
	flag.Parse()
	if flag.Lookup("test.list").Value.String() != "" {
		return m.Run()
	}
	if s, err := strconv.ParseUint(os.Getenv("SLUICE_SEED"), 10, 64); err == nil {
		seed = s
	}
	dir, err := os.MkdirTemp("", "e2e-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer func() { _ = os.RemoveAll(dir) }()
	SuiteDir = dir
	if binary, err = findBinary(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	if err := encryptSuite(dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	// The tests look into secured nodes too over loopback. The manual's pages run without this variable.
	if err := os.Setenv("SLUICE_HTTP_TRUST_OWNER", "true"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	fmt.Println("faults available:", strings.Join(available(), ", "))
	fmt.Println(replay())
	return m.Run()
}

// replay is the command that repeats the choices of this run.
func replay() string {
	dir, _ := os.Getwd() // only for the message
	return fmt.Sprintf("replay: SLUICE_SEED=%d go test ./e2e/%s", seed, filepath.Base(dir))
}

// available names what can be done to a process here.
func available() []string {
	faults := []string{"kill", "stop", "bit flip", "truncation", "deletion"}
	if WhyNoStrace() == "" {
		faults = append(faults, "kill at a system call")
	}
	if os.Getuid() == 0 {
		faults = append(faults, "full disk", "plug pull")
	}
	return faults
}

// Times is how often something is done: as a sample, and at least and at most in
// .ci/full; see tier.Count.
func Times(sample, least, largest int) int {
	if os.Getenv("SLUICE_FULL") == "1" {
		return tier.Count(least, largest)
	}
	return sample
}

// Choices returns the choices of part n of the test.
func Choices(t *testing.T, n int) *rand.Rand {
	t.Helper()
	t.Logf("%s -run '^%s$'", replay(), strings.ReplaceAll(t.Name(), "/", "$/^"))
	return rand.New(rand.NewPCG(seed, uint64(n)))
}
