// Package tier tells the tests of every package how much time they have.
//
// Plain `go test ./...` runs samples, and aims at five minutes on two cores. SLUICE_LONG=1 adds
// the medium and long tests, as in .ci/run, and SLUICE_FULL=1 runs full counts, as in .ci/full.
package tier

import (
	"flag"
	"fmt"
	"os"
	"strconv"
	"testing"
)

// Sample reports whether tests should run at their smallest counts. -short always asks for that.
func Sample() bool { return testing.Short() || !longWanted() }

// Long skips a test that takes too long for plain `go test ./...`.
func Long(t testing.TB) {
	t.Helper()
	if !longWanted() {
		t.Skip("skipped: a long test; SLUICE_LONG=1 runs it")
	}
}

// Slow is Long for a test that the race detector of .ci/full runs as well.
func Slow(t testing.TB) {
	t.Helper()
	if os.Getenv("SLUICE_RACE") == "" {
		Long(t)
	}
}

// SkipsMedium reports whether Medium skips.
func SkipsMedium() bool {
	return !longWanted() && !raceDetector && os.Getenv("SLUICE_RACE") == "" && !selected()
}

// Medium is for a test of 0.2 to 2 seconds. Only a plain run of a whole package skips it: it runs
// with the long tests, under the race detector, and when -run selects it.
func Medium(t testing.TB) {
	t.Helper()
	if SkipsMedium() {
		t.Skip("skipped: a medium test; SLUICE_LONG=1 or -run runs it")
	}
}

func selected() bool {
	run := flag.Lookup("test.run")
	return run != nil && run.Value.String() != ""
}

func longWanted() bool { return os.Getenv("SLUICE_LONG") == "1" || os.Getenv("SLUICE_FULL") == "1" }

// Full skips a test for which only .ci/full has time.
func Full(t testing.TB) {
	t.Helper()
	if os.Getenv("SLUICE_FULL") != "1" {
		t.Skip("skipped: it takes long, and SLUICE_FULL is not 1; see .ci/full")
	}
}

// defaultPercent keeps .ci/full within its time on two cores.
const defaultPercent = 5

// Count is how often a test repeats something at full counts: SLUICE_FULL_PERCENT of the way
// from its least count to its largest, rounded up.
func Count(least, largest int) int {
	percent := defaultPercent
	if s := os.Getenv("SLUICE_FULL_PERCENT"); s != "" {
		var err error
		if percent, err = strconv.Atoi(s); err != nil || percent < 1 || percent > 100 {
			panic(fmt.Sprintf("SLUICE_FULL_PERCENT is %q; want a number from 1 to 100", s))
		}
	}
	return least + ((largest-least)*percent+99)/100
}
