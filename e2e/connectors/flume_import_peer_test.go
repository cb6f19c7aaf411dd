package connectors

import (
	"archive/zip"
	"bufio"
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// realChannels runs scripts on Flume's own channels; see testdata/flume_import/scenarios.txt.
type realChannels struct {
	t         *testing.T
	classpath string
}

func newRealChannels(t *testing.T) realChannels {
	classes := t.TempDir()
	f := realChannels{t, peers.Home(t, "flume") + "/lib/*:" + classes}
	javac := exec.Command("javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", f.classpath, "-d", classes, "../testdata/flume_import/Channels.java")
	if out, err := javac.CombinedOutput(); err != nil {
		t.Fatalf("javac: %v\n%s", err, out)
	}
	return f
}

// run returns when the script is done. kill ends Flume with SIGKILL.
func (f realChannels) run(root, script string) (kill func()) {
	f.t.Helper()
	path := filepath.Join(f.t.TempDir(), "script")
	harness.Must(f.t, os.WriteFile(path, []byte(script), 0o600))
	c := exec.Command("java", "-XX:TieredStopAtLevel=1", "-cp", f.classpath, "Channels", root, path)
	var errs bytes.Buffer
	c.Stderr = &errs
	_, err := c.StdinPipe() // it ends with the test's process
	harness.Must(f.t, err)
	out, err := c.StdoutPipe()
	harness.Must(f.t, err)
	harness.Must(f.t, c.Start())
	kill = func() { _, _ = c.Process.Kill(), c.Wait() }
	f.t.Cleanup(kill)
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if lines.Text() == "done" {
			return kill
		}
	}
	kill()
	f.t.Fatalf("Flume failed:\n%s", &errs)
	return nil
}

// deliver adds to each channel in root the file delivered.txt, with what Flume delivers from a copy.
func (f realChannels) deliver(root string) (names []string) {
	copies := f.t.TempDir()
	harness.Must(f.t, os.CopyFS(copies, os.DirFS(root)))
	entries, err := os.ReadDir(root)
	harness.Must(f.t, err)
	script := ""
	for _, e := range entries {
		names, script = append(names, e.Name()), script+"open "+e.Name()+"; drain\n"
	}
	f.run(copies, script)()
	for _, name := range names {
		harness.Must(f.t, os.Rename(filepath.Join(copies, name, "delivered.txt"), filepath.Join(root, name, "delivered.txt")))
	}
	return names
}

func rewriteFile(t *testing.T, path string, change func([]byte)) {
	t.Helper()
	data, err := os.ReadFile(path)
	harness.Must(t, err)
	change(data)
	harness.Must(t, os.WriteFile(path, data, 0o600))
}

// With SLUICE_ACCEPT=1 it also rewrites the fixture of the tests that need no Java.
func TestImportDeliversWhatRealFlumeWould(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	flume, root := newRealChannels(t), harness.WorkDir(t)
	script, err := os.ReadFile("../testdata/flume_import/scenarios.txt")
	harness.Must(t, err)
	kill := flume.run(root, string(script))
	newImportCase(t, filepath.Join(root, "killed")).mustFail(1, "in use by Flume", "stop Flume first")
	kill()

	// A kill rarely hits these moments.
	for _, name := range []string{"incomplete", "incomplete-dual", "incomplete-snappy"} {
		rewriteFile(t, filepath.Join(root, name, "checkpoint/checkpoint"), func(b []byte) { b[39] = 1 })
	}
	rewriteFile(t, filepath.Join(root, "torn/data/log-1"), func(b []byte) {
		end := bytes.LastIndexByte(b, 0) + 1
		copy(b[end-18:], b[end:])
	})
	if first, _ := filepath.Glob(filepath.Join(root, "rolled/*/log-[12]")); len(first) == 2 {
		t.Fatal("Flume has deleted no log")
	}
	harness.Must(t, os.CopyFS(filepath.Join(root, "again"), os.DirFS(filepath.Join(root, "interleaved"))))
	flume.run(root, "open again; from 100; take a 3; commit a; put a 5; commit a; stop")()

	names := flume.deliver(root)
	if os.Getenv("SLUICE_ACCEPT") == "1" {
		var archive bytes.Buffer
		w := zip.NewWriter(&archive)
		harness.Must(t, w.AddFS(os.DirFS(root)))
		harness.Must(t, w.Close())
		harness.Must(t, os.WriteFile(flumeFixture, archive.Bytes(), 0o644))
	}
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newImportCase(t, filepath.Join(root, name))
			want := c.flumeDelivered()
			c.mustImport(len(want), 0)
			got := c.deliver()
			if name == "inflight" { // Flume replays open transactions in hash order
				slices.Sort(got)
				slices.Sort(want)
			}
			harness.MustDeliver(t, got, want)
		})
	}
}

// A whole Flume agent with two sources and a sink is killed under load, and then the import.
func TestImportOfABusyFlumeSurvivesKills(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	flume, root := newRealChannels(t), harness.WorkDir(t)
	dir := filepath.Join(root, "busy")
	properties := "type=file\ncheckpointDir=DIR/checkpoint\ndataDirs=DIR/data1,DIR/data2\ncapacity=3000000\ntransactionCapacity=1000\nmaxFileSize=4000000\n"
	harness.Must(t, os.MkdirAll(dir, 0o700))
	harness.Must(t, os.WriteFile(filepath.Join(dir, "channel.properties"), []byte(properties), 0o600))
	conf := "a.sources=r1 r2\na.channels=c\na.sinks=k\na.sinks.k.type=null\na.sinks.k.channel=c\na.sinks.k.batchSize=50\na.channels.c.checkpointInterval=1000\n"
	for _, r := range []string{"r1", "r2"} {
		conf += strings.ReplaceAll("R.type=seq\nR.channels=c\nR.batchSize=500\nR.interceptors=i\nR.interceptors.i.type=static\nR.interceptors.i.value="+r+"\n", "R.", "a.sources."+r+".")
	}
	for line := range strings.Lines(strings.ReplaceAll(properties, "DIR", dir)) {
		conf += "a.channels.c." + line
	}
	path := filepath.Join(t.TempDir(), "flume.conf")
	harness.Must(t, os.WriteFile(path, []byte(conf), 0o600))
	agent := exec.Command("java", "-cp", flume.classpath+":"+peers.Home(t, "hdfs")+"/jars/*", "org.apache.flume.node.Application", "-n", "a", "-f", path, "--no-reload-conf")
	harness.Must(t, agent.Start())
	kill := func() { _, _ = agent.Process.Kill(), agent.Wait() }
	defer kill()
	harness.UntilStill(t, "Flume has written ten logs", func() (done, moved bool) {
		time.Sleep(100 * time.Millisecond)
		logs, _ := filepath.Glob(filepath.Join(dir, "*/log-1?"))
		return len(logs) > 0, len(logs) == 0 && harness.BytesIn(dir) > 0
	})
	c := newImportCase(t, dir)
	c.mustFail(1, "in use by Flume")
	kill()

	flume.deliver(root)
	rnd, partial := harness.Choices(t, 1), 0
	for range 10 {
		run := harness.Command(nil, c.args("import", "flume-channel")...)
		before := harness.BytesIn(filepath.Join(c.data, "segments"))
		harness.Must(t, run.Start())
		ended := make(chan struct{}, 1)
		go func() { _ = run.Wait(); ended <- struct{}{} }()
		for len(ended) == 0 && harness.BytesIn(filepath.Join(c.data, "segments")) < before+100_000 {
			time.Sleep(time.Millisecond)
		}
		time.Sleep(time.Duration(rnd.IntN(10)) * time.Millisecond)
		_ = run.Process.Kill() // it may have finished
		<-ended
		if r := c.mustRun("--dry-run"); r.Events > 0 && r.Earlier > 0 {
			partial++
		}
	}
	if partial == 0 {
		t.Error("no import was killed half-way")
	}
	c.mustRun()
	got, want := c.deliver(), c.flumeDelivered()
	t.Logf("%d events, %d imports killed half-way", len(got), partial)
	last := map[string]int{}
	for _, line := range got {
		var source string
		var n int
		if _, err := fmt.Sscanf(line, "%s %d", &source, &n); err != nil || last[source] != 0 && n != last[source]+1 {
			t.Fatalf("%q follows %d of its source (%v)", line, last[source], err)
		}
		last[source] = n
	}
	slices.Sort(got)
	slices.Sort(want)
	harness.MustDeliver(t, got, want)
}
