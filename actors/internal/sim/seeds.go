package sim

import (
	"os"
	"strconv"
	"testing"
)

// Seeds are the worlds that a test simulates: full if SLUICE_FULL=1, usual if
// SLUICE_LONG=1 without -short, else few. SLUICE_SEED names one, whose trace the test then shows.
func Seeds(t *testing.T, few, usual, full uint64) (first, count uint64, trace func(string, ...any)) {
	if seed, err := strconv.ParseUint(os.Getenv("SLUICE_SEED"), 10, 64); err == nil {
		return seed, 1, t.Logf
	}
	switch {
	case os.Getenv("SLUICE_FULL") == "1":
		return 1, full, nil
	case testing.Short(), os.Getenv("SLUICE_LONG") != "1":
		return 1, few, nil
	}
	return 1, usual, nil
}

// SameAgain fails the test if a seed does not give the same world twice: it would
// be worth nothing.
func SameAgain(t *testing.T, simulate func(seed uint64) *World) {
	for seed := range uint64(4) {
		if a, b := simulate(seed).Digest(), simulate(seed).Digest(); a != b {
			t.Errorf("seed %d: digests %x and %x", seed, a, b)
		}
	}
}

// Finds fails the test if none of 300 worlds, in which something is wrong, says so.
func Finds(t *testing.T, simulate func(seed uint64) *World) {
	for seed := range uint64(300) {
		if fault := simulate(seed).Fault(); fault != "" {
			t.Logf("seed %d: %.150s", seed, fault)
			return
		}
	}
	t.Error("not found in 300 worlds")
}
