// Package kafkasuite runs Apache Kafka's own cluster tests with sluice as the broker. README.md says how.
package kafkasuite

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

const sourceVariable = "SLUICE_KAFKA_SOURCE"

func TestMain(m *testing.M) { harness.Main(m) }

func TestKafkasOwnTests(t *testing.T) {
	checkout := os.Getenv(sourceVariable)
	if checkout == "" {
		t.Skip("skipped: " + sourceVariable + " names no checkout of Apache Kafka 4.4")
	}
	onKafka := os.Getenv("SLUICE_ON_KAFKA") == "1"
	s := buildSuite(t, checkout, onKafka)
	known := readKnownFailures(t)
	for name := range known {
		if !slices.ContainsFunc(s.tests, func(test string) bool { return shortName(test) == name }) {
			t.Errorf("%s lists %s, which this checkout does not have", knownFailuresFile, name)
		}
	}
	jvms := startPool(t, s)
	for _, test := range s.tests {
		name := shortName(test)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := <-jvms
			r := j.run(test)
			jvms <- j
			t.Log(name, r.outcome) // with -v, progress
			keepLog(t, name, r)
			failure, listed := known[name]
			checkResult(t, r, listed && (!onKafka || failure.kind == failsOnKafka), failure)
		})
	}
}

func checkResult(t *testing.T, r result, listed bool, failure knownFailure) {
	t.Helper()
	switch {
	case r.outcome == "skip":
		t.Skip("skipped by Kafka: " + r.reason)
	case r.outcome == "pass" && listed && (failure.kind == insideTheJVM || failure.kind == outOfScope): // the others may depend on timing
		t.Errorf("it passes: remove it from %s", knownFailuresFile)
	case r.outcome == "pass":
	case listed && strings.Contains(r.reason, failure.message):
		t.Skipf("known failure (%s): %s\n%s", failure.kind, failure.reason, r.reason)
	default:
		t.Error(r.reason)
	}
}

// keepLog saves the log of a test that failed, if LOGS names a directory.
func keepLog(t *testing.T, name string, r result) {
	t.Helper()
	if dir := os.Getenv("LOGS"); dir != "" && r.outcome == "fail" {
		harness.WriteFile(t, filepath.Join(dir, name+".log"), r.reason+"\n"+r.log)
	}
}

// shortName turns org.apache.kafka.tools.TopicCommandTest#testCreate into TopicCommandTest.testCreate.
// The names of Streams' tests begin with "streams.", so that -run can select them.
func shortName(test string) string {
	name := strings.Replace(test[strings.LastIndexByte(test, '.')+1:], "#", ".", 1)
	if isStreams(test) {
		return "streams." + name
	}
	return name
}

func isStreams(test string) bool { return strings.HasPrefix(test, "org.apache.kafka.streams.") }

// startPool returns a JVM for each test that may run at once.
func startPool(t *testing.T, s suite) chan *jvm {
	t.Helper()
	count, err := strconv.Atoi(flag.Lookup("test.parallel").Value.String())
	if err != nil {
		t.Fatal(err)
	}
	pool := make(chan *jvm, min(count, maxJVMs))
	for index := range cap(pool) {
		j := &jvm{index: index, classPath: s.classPath, dir: harness.WorkDir(t)}
		t.Cleanup(j.stop)
		pool <- j
	}
	return pool
}
