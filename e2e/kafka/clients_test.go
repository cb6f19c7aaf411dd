package kafka

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

const (
	readme       = "../../docs/kafka/clients.md"
	clientsBegin = "<!-- clients: from e2e/internal/harness/clients.go; UPDATE_README=1 go test ./e2e/kafka -run Readme -->\n"
	clientsEnd   = "<!-- end of clients -->\n"
)

// The manual's table of clients is made of the list above.
func TestTheReadmesTableIsOfTheClientsTested(t *testing.T) {
	text, err := os.ReadFile(readme)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, ok := strings.Cut(string(text), clientsBegin)
	old, after, closed := strings.Cut(rest, clientsEnd)
	if !ok || !closed {
		t.Fatal("docs/kafka/clients.md has no place for the table")
	}
	var want strings.Builder
	want.WriteString("| client | version | what is run |\n|---|---|---|\n")
	for _, c := range harness.TestedClients {
		fmt.Fprintf(&want, "| %s | %s | %s |\n", c.Name, c.Version, c.Runs)
	}
	if old == want.String() {
		return
	}
	if os.Getenv("UPDATE_README") == "" {
		t.Fatalf("the table in docs/kafka/clients.md is not that of the tests; UPDATE_README=1 writes it:\n%s", want.String())
	}
	if err := os.WriteFile(readme, []byte(before+clientsBegin+want.String()+clientsEnd+after), 0o644); err != nil {
		t.Fatal(err)
	}
}

// The list names the versions that are run, and tests that exist.
func TestTheClientsTestedAreOfTheVersionsRun(t *testing.T) {
	gomod, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	pom, err := os.ReadFile("../java/pom.xml")
	if err != nil {
		t.Fatal(err)
	}
	var tests strings.Builder
	for _, file := range []string{"kgo_test.go", "kcat_test.go", "java_test.go", "java_apps_test.go", "../secure/java_acls_test.go", "../secure/suites_test.go"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		tests.Write(text)
	}
	for _, c := range harness.TestedClients {
		if c.Test == "" {
			continue
		}
		if !strings.Contains(tests.String(), "\nfunc "+c.Test) {
			t.Errorf("%s %s: there is no test %s", c.Name, c.Version, c.Test)
		}
		switch {
		case c.Name == "franz-go":
			if !strings.Contains(string(gomod), "\tgithub.com/twmb/franz-go v"+c.Version+"\n") {
				t.Errorf("go.mod has another franz-go than %s", c.Version)
			}
		case c.Pinned != "":
			if text, err := os.ReadFile("../" + c.Pinned); err != nil || !strings.Contains(string(text), c.Version) {
				t.Errorf("%s has no version %s (%v)", c.Pinned, c.Version, err)
			}
		case c.Jar != "":
			if !strings.Contains(string(pom), ">"+c.Version+"</kafka.") {
				t.Errorf("java/pom.xml has no %s", c.Version)
			}
		default:
			runsKcatOf(t, c.Version)
		}
	}
}

var kcatVersions = regexp.MustCompile(`Version (\S+) \(.*librdkafka (\S+)`)

// runsKcatOf compares with the kcat that is installed, if it is Debian's.
func runsKcatOf(t *testing.T, version string) {
	t.Helper()
	out, err := exec.Command("kcat", "-V").CombinedOutput()
	if err != nil {
		t.Log("kcat is not installed: its version is not compared")
		return
	}
	m := kcatVersions.FindStringSubmatch(string(out))
	if m == nil {
		t.Fatalf("what version is this? %s", out)
	}
	if got := m[1] + " with " + m[2]; got != version {
		t.Logf("this machine has kcat %s; docs/kafka/clients.md names %s", got, version)
	}
}
