package daemon_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

// This test binary has no TestMain, as an embedder has no call in main.
func TestTheStoreCheckEndsBeforeMain(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	child := exec.Command(self, "-test.list=.")
	child.Env = append(os.Environ(), "SLUICE_STORE_CHECK="+dir)
	if _, err := child.StdinPipe(); err != nil { // the child ends when this closes
		t.Fatal(err)
	}
	out, err := child.Output()
	if err != nil || strings.Contains(string(out), t.Name()) {
		t.Errorf("got %q (%v), want a clean exit before main", out, err)
	}
	if _, err := os.Stat(filepath.Join(dir, "MANIFEST")); err != nil {
		t.Errorf("Badger was not opened: %v", err)
	}
}

func TestAnOutsideModule(t *testing.T) {
	tier.Long(t)
	module := outsideModule(t)
	t.Run("runs the examples, and the suites on their kinds", func(t *testing.T) {
		if out := goTool(t, module, "test", "-vet=off", "-v", "./examples"); strings.Count(out, "--- PASS: Example") != 2 {
			t.Errorf("want two examples to pass:\n%s", out)
		}
	})
	t.Run("runs the examples of the last release, unchanged", func(t *testing.T) {
		addReleasedExamples(t, filepath.Join(module, "released"))
		if out := goTool(t, module, "test", "-vet=off", "-v", "./released"); strings.Count(out, "--- PASS: Example") != 3 {
			t.Errorf("want three examples to pass:\n%s", out)
		}
	})
	goTool(t, module, "build", "-o", "embedder", ".")
	program := filepath.Join(module, "embedder")
	t.Run("recovers from SIGKILL in a child that does not run main", func(t *testing.T) {
		killAndRestart(t, program)
	})
	t.Run("recovers if its own initialisers end the child", func(t *testing.T) {
		t.Setenv("NEEDS_ARGS", "1")
		killAndRestart(t, program)
	})
}

// outsideModule makes a module of testdata/embedder and the examples.
func outsideModule(t *testing.T) string {
	dir := t.TempDir()
	root, err := filepath.Abs("../..")
	if err := errors.Join(err, os.CopyFS(dir, os.DirFS("testdata/embedder")), os.Mkdir(filepath.Join(dir, "examples"), 0o700)); err != nil {
		t.Fatal(err)
	}
	files := map[string]string{"../../go.mod": ".", "../../go.sum": ".", "suites_test.go": "examples"}
	examples, _ := filepath.Glob("example*_test.go") // the pattern is valid
	for _, name := range examples {
		files[name] = "examples"
	}
	for from, to := range files {
		text, err := os.ReadFile(from)
		if err := errors.Join(err, os.WriteFile(filepath.Join(dir, to, filepath.Base(from)), text, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	const sluice = "github.com/sluicehq/sluice"
	goTool(t, dir, "mod", "edit", "-module=example.com/embedder", "-require="+sluice+"@v0.0.0", "-replace="+sluice+"="+root)
	return dir
}

// addReleasedExamples writes the examples of the last release into dir, as one package.
func addReleasedExamples(t *testing.T, dir string) {
	released, err := os.ReadFile("../../.ci/released")
	if err := errors.Join(err, os.Mkdir(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	commits := strings.Fields(string(released))
	last := commits[len(commits)-1]
	names, err := exec.Command("git", "ls-tree", "--full-name", "--name-only", last, "./", "../node/").Output()
	if err != nil {
		t.Skipf("skipped: needs the commit %s in Git's history: %v", last, err)
	}
	for name := range strings.FieldsSeq(string(names)) {
		if base := filepath.Base(name); !strings.HasPrefix(base, "example") && base != "suites_test.go" {
			continue
		}
		text, err := exec.Command("git", "show", last+":"+name).Output()
		text = bytes.Replace(text, []byte("package node_test"), []byte("package daemon_test"), 1)
		if err := errors.Join(err, os.WriteFile(filepath.Join(dir, strings.ReplaceAll(name, "/", "_")), text, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func goTool(t *testing.T, dir string, args ...string) string {
	t.Helper()
	c := exec.Command("go", args...)
	c.Dir = dir
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

func killAndRestart(t *testing.T, program string) {
	const records = 50
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	dir, trace := t.TempDir(), filepath.Join(t.TempDir(), "trace")
	t.Setenv("TRACE", trace)
	client, kill := launch(t, program, dir)
	for i := range records {
		if err := client.ProduceSync(ctx, kgo.StringRecord(fmt.Sprint(i))).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	kill()

	client, _ = launch(t, program, dir)
	client.AddConsumeTopics("t")
	for next := 0; next < records; {
		fetched := client.PollFetches(ctx)
		if err := fetched.Err(); err != nil {
			t.Fatalf("after %d records: %v", next, err)
		}
		for _, r := range fetched.Records() {
			if string(r.Value) != fmt.Sprint(next) {
				t.Fatalf("record %d is %q", next, r.Value)
			}
			next++
		}
	}
	// The last "init" is the child.
	if got, err := os.ReadFile(trace); string(got) != "init\nmain\ninit\nmain\ninit\n" {
		t.Errorf("got the trace %q (%v), want two starts and one child that never reached main", got, err)
	}
}

// launch starts the embedder, and returns a client of it and what sends it SIGKILL.
func launch(t *testing.T, program, dir string) (*kgo.Client, func()) {
	t.Helper()
	c := exec.Command(program, dir)
	c.Stderr = t.Output()
	out, err := c.StdoutPipe()
	if err := errors.Join(err, c.Start()); err != nil {
		t.Fatal(err)
	}
	kill := func() { _, _ = c.Process.Kill(), c.Wait() }
	t.Cleanup(kill)
	addr, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatalf("the program did not get ready: %v", err)
	}
	client := newKafkaClient(t, kgo.SeedBrokers(strings.TrimSpace(addr)), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("t"))
	t.Cleanup(client.Close)
	return client, kill
}
