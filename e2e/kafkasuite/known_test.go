package kafkasuite

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

const knownFailuresFile = "known-failures.txt"

// Why a test may fail.
const (
	insideTheJVM = "jvm"        // it looks into a broker's objects, or loads its own classes into one
	failsOnKafka = "kafka"      // it also fails with Kafka's brokers
	outOfScope   = "scope"      // Kafka's internals, broker loggers, client telemetry
	difference   = "difference" // sluice differs, and the manual says so
)

// knownFailure is an entry of the list. The reason of a difference is "PAGE: words that the page has".
type knownFailure struct {
	kind, reason string
	// message is what the test must fail with, so that the entry hides no other failure.
	message string
}

// readKnownFailures reads the list: a line "KIND: REASON", and below it, indented, lines of "TEST MESSAGE".
func readKnownFailures(t *testing.T) map[string]knownFailure {
	t.Helper()
	text, err := os.ReadFile(knownFailuresFile)
	if err != nil {
		t.Fatal(err)
	}
	known := map[string]knownFailure{}
	var current knownFailure
	for i, line := range strings.Split(string(text), "\n") {
		entry, indented := strings.CutPrefix(line, "  ")
		name, message, _ := strings.Cut(entry, " ")
		_, repeated := known[name]
		switch {
		case line == "" || line[0] == '#':
		case !indented:
			current.kind, current.reason, _ = strings.Cut(line, ": ")
		case repeated:
			t.Errorf("%s:%d: %s is listed twice", knownFailuresFile, i+1, name)
		default:
			known[name] = knownFailure{current.kind, current.reason, message}
		}
	}
	return known
}

func TestEveryKnownFailureHasAnAcceptedReason(t *testing.T) {
	for name, failure := range readKnownFailures(t) {
		if !slices.Contains([]string{insideTheJVM, failsOnKafka, outOfScope, difference}, failure.kind) || failure.reason == "" || failure.message == "" {
			t.Errorf("%s: %q is no kind of reason, or the reason or the message is missing", name, failure.kind)
		}
		if failure.kind != difference {
			continue
		}
		page, words, _ := strings.Cut(failure.reason, ": ")
		text, err := os.ReadFile(filepath.Join(harness.Root, page))
		if err != nil || words == "" || !strings.Contains(string(text), words) {
			t.Errorf("%s: %s does not say %q (%v)", name, page, words, err)
		}
	}
}
