package harness

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// suite is the test binary of franz-go's client, built once from the module cache.
var suite struct {
	once   sync.Once
	path   string
	source string // the folder of the package
	err    error
}

const suitePackage = "github.com/twmb/franz-go/pkg/kgo"

func KgoSuite(t *testing.T) string {
	t.Helper()
	suite.once.Do(func() {
		suite.path = filepath.Join(SuiteDir, "kgo.test")
		build := exec.Command("go", "test", "-c", "-o", suite.path, suitePackage)
		if out, err := build.CombinedOutput(); err != nil {
			suite.err = fmt.Errorf("build %s: %w\n%s", suitePackage, err, out)
			return
		}
		dir, err := exec.Command("go", "list", "-f", "{{.Dir}}", suitePackage).Output()
		suite.source, suite.err = strings.TrimSpace(string(dir)), err
	})
	if suite.err != nil {
		t.Fatal(suite.err)
	}
	return suite.path
}

// SuiteVerdict is how a run of the suite ended, test by test.
type SuiteVerdict struct {
	Passed, Failed, Skipped []string
	Output                  string
	Err                     error
}

var suiteLine = regexp.MustCompile(`(?m)^--- (PASS|FAIL|SKIP): (\S+)`)

// RunSuite runs tests of the suite against a broker; pattern "" is all.
func RunSuite(t *testing.T, addr, pattern string, records int, limit time.Duration, env ...string) SuiteVerdict {
	t.Helper()
	path := KgoSuite(t)
	ctx, cancel := context.WithTimeout(t.Context(), limit+30*time.Second)
	defer cancel()
	args := []string{"-test.v", "-test.timeout", limit.String()}
	if pattern != "" {
		args = append(args, "-test.run", pattern)
	}
	c := exec.CommandContext(ctx, path, args...)
	c.SysProcAttr = WithTheTest()
	c.Dir = suite.source // some of the tests read it
	c.Env = append(append(os.Environ(), "KGO_SEEDS="+addr, "KGO_TEST_RF=1", "KGO_TEST_MAX_TOPIC_PARTS=11", "KGO_LOG_LEVEL="+cmp.Or(os.Getenv("KGO_LOG_LEVEL"), "none"),
		fmt.Sprintf("KGO_TEST_RECORDS=%d", records)), env...)
	var out bytes.Buffer
	c.Stdout, c.Stderr = &out, &out
	v := SuiteVerdict{Err: c.Run()}
	v.Output = out.String()
	for _, m := range suiteLine.FindAllStringSubmatch(v.Output, -1) {
		switch m[1] {
		case "PASS":
			v.Passed = append(v.Passed, m[2])
		case "FAIL":
			v.Failed = append(v.Failed, m[2])
		case "SKIP":
			v.Skipped = append(v.Skipped, m[2])
		}
	}
	if dir := os.Getenv("SLUICE_KEEP"); dir != "" {
		if f, err := os.CreateTemp("", strings.ReplaceAll(t.Name(), "/", "-")+"-*.log"); err == nil {
			_, _ = f.Write(out.Bytes())
			_ = f.Close()
			t.Logf("output of the suite: %s", f.Name())
		}
	}
	return v
}

// suiteChatter are lines that say nothing of why a test has failed.
var suiteChatter = regexp.MustCompile(`^=== |(?i:deleting (group|topic))`)

// LastOf are the last lines of the output of a suite, but for its chatter.
func (v SuiteVerdict) LastOf(n int) string {
	lines := slices.DeleteFunc(strings.Split(strings.TrimSpace(v.Output), "\n"), suiteChatter.MatchString)
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// UnsignedTokens is never run: it logs in with a token that has no signature.
const UnsignedTokens = "TestOAuthAuth"

// OldProduce skips itself where a broker names version 2 of Produce, as Kafka 4
// does for librdkafka's sake, though it does not take it.
const OldProduce = "TestIssueProduceBrokerTooOldFailsRecords"
