package audit

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/servicetest"
)

// disk is a writer that can be full or stalled.
type disk struct {
	mu      sync.Mutex
	data    bytes.Buffer
	err     error
	stalled chan struct{}
}

func (d *disk) Write(b []byte) (int, error) {
	if d.stalled != nil {
		<-d.stalled
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.err != nil {
		return 0, d.err
	}
	return d.data.Write(b)
}

func (d *disk) fail(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err = err
}

func (d *disk) String() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.data.String()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func entries(t *testing.T, text string) (all []entry) {
	t.Helper()
	for line := range strings.Lines(text) {
		var e entry
		must(t, json.Unmarshal([]byte(line), &e))
		all = append(all, e)
	}
	return all
}

func open(t *testing.T, o Options) *Log {
	t.Helper()
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	o.Tree = cmp.Or(o.Tree, servicetest.Tree())
	l, err := Open(o)
	must(t, err)
	t.Cleanup(func() { must(t, l.Close()) })
	return l
}

func change(n int) Event {
	return Event{Type: Change, OK: true, Principal: "User:alice", Request: "CreateTopics", Resource: fmt.Sprint("Topic:t", n)}
}

// written returns the path of a closed log with n changes.
func written(t *testing.T, n int) string {
	path := filepath.Join(t.TempDir(), "audit", "audit.log")
	l := open(t, Options{Path: path})
	for i := range n {
		l.Record(change(i))
	}
	must(t, l.Close())
	return path
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

func TestAChangeIsInAPrivateFileWhenRecordReturns(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.log")
	must(t, os.WriteFile(path, nil, 0o644))
	open(t, Options{Path: path, Node: "n1"}).Record(change(7))
	if got := entries(t, read(t, path)); len(got) != 1 || got[0].Event != change(7) || got[0].Node != "n1" || got[0].Seq != 1 {
		t.Errorf("got %+v, want the change as the first line", got)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("got mode %v (%v), want 0600", info.Mode(), err)
	}
}

func TestVerifyFindsEveryKindOfEdit(t *testing.T) {
	path := written(t, 4)
	lines := strings.SplitAfter(read(t, path), "\n")
	intact, err := Verify(path)
	if err != nil || intact.First != 1 || intact.Last != 4 {
		t.Fatalf("got %+v, %v; want lines 1 to 4", intact, err)
	}
	_, first, _ := parseLine([]byte(strings.TrimSpace(lines[0])))
	forged := string(first.extend(nil, entry{Event: change(9)}))
	for want, text := range map[string]string{
		":2: the line does not match": lines[0] + strings.Replace(lines[1], "alice", "bob", 1) + lines[2] + lines[3],
		":2: seq 3 follows 1":         lines[0] + lines[2] + lines[3],
		":3: seq 2 follows 2":         lines[0] + lines[1] + lines[1] + lines[2] + lines[3],
		":3: prev is not":             lines[0] + forged + lines[2] + lines[3],
		":2: not a line":              lines[0] + "{}\n" + lines[1] + lines[2] + lines[3],
		":5: the line has no end":     strings.Join(lines, "") + `{"type":"change"}`,
		"was truncated":               lines[0] + lines[1],
	} {
		must(t, os.WriteFile(path, []byte(text), 0o600))
		if _, err := Verify(path, intact.Hash); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestTheChainContinuesAfterACrashInTheMiddleOfALine(t *testing.T) {
	for _, tail := range []string{`{"seq":3,"ti`, strings.Repeat("\x00", lineMax+5)} {
		path := written(t, 2)
		must(t, os.WriteFile(path, []byte(read(t, path)+tail), 0o600))
		open(t, Options{Path: path}).Record(change(3))
		if r, err := Verify(path); err != nil || r.Last != 4 || r.Gaps != 1 {
			t.Errorf("got %+v, %v; want two changes, a gap and a change", r, err)
		}
	}
}

func TestRotationBoundsTheFilesAndKeepsOneChain(t *testing.T) {
	const limit = 16 << 10
	path := filepath.Join(t.TempDir(), "audit.log")
	for run := range 2 {
		l := open(t, Options{Path: path, MaxBytes: limit})
		for i := range 50 {
			l.Record(Event{Type: Denial, Resource: fmt.Sprint(run, i)})
		}
		must(t, l.Close())
	}
	names, _ := filepath.Glob(path + "*")
	size := 0
	for _, name := range names {
		size += len(read(t, name))
	}
	if r, err := Verify(path); err != nil || r.Files != fileCount || r.First == 1 || r.Last != 100 || size > limit {
		t.Errorf("got %+v, %v in %d bytes; want the last of 100 lines in %d files of %d bytes", r, err, size, fileCount, limit)
	}
	must(t, os.Remove(rotated(path, 3)))
	if _, err := Verify(path); err == nil {
		t.Error("a deleted file went unnoticed")
	}
}

func TestAFileThatIsMovedAwayIsReplaced(t *testing.T) {
	path := written(t, 1)
	l := open(t, Options{Path: path})
	must(t, os.Rename(path, rotated(path, 1)))
	l.Record(change(2))
	if r, err := Verify(path); err != nil || r.Files != 2 || r.Last != 2 {
		t.Errorf("got %+v, %v; want a line in each of two files", r, err)
	}
}

func TestOnlyAnUnusedAuditLogIsOpened(t *testing.T) {
	used, foreign := written(t, 1), filepath.Join(t.TempDir(), "notes")
	open(t, Options{Path: used})
	must(t, os.WriteFile(foreign, []byte("keep me"), 0o644))
	for path, want := range map[string]string{used: "another node", foreign: "not an audit log", t.TempDir(): "not a regular file"} {
		if _, err := Open(Options{Path: path}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if got := read(t, foreign); got != "keep me" {
		t.Errorf("the other file now holds %q", got)
	}
}

func TestAFloodIsCountedAndHidesNoChangeOrOtherClass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d disk
		l := open(t, Options{Stream: &d})
		for port := range 100 {
			l.Record(Event{Type: Denial, Principal: "User:bob", Host: fmt.Sprint("192.0.2.1:", port)})
		}
		for i := range burstLines + 500 {
			l.Record(Event{Type: Login, Principal: security.User(fmt.Sprint(i))})
		}
		l.Record(Event{Type: Login, OK: true, Principal: "User:alice"})
		l.Record(change(1))
		l.Record(change(1))
		time.Sleep(summaryWindow + time.Second)
		lines, events := map[class]int{}, map[class]uint64{}
		for _, e := range entries(t, d.String()) {
			lines[class{e.Type, e.OK}]++
			events[class{e.Type, e.OK}] += max(e.Count, 1)
		}
		for c, want := range map[class][2]int{
			{Denial, false}: {2, 100}, {Login, false}: {burstLines + 1, burstLines + 500}, {Login, true}: {1, 1}, {Change, true}: {2, 2},
		} {
			if got := [2]int{lines[c], int(events[c])}; got != want {
				t.Errorf("%v: got %v lines and events, want %v", c, got, want)
			}
		}
	})
}

func TestAFullDiskIsReportedAndChangesGoToTheNodesLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d, log disk
		l := open(t, Options{Stream: &d, Log: slog.New(slog.NewTextHandler(&log, nil))})
		d.fail(syscall.ENOSPC)
		l.Record(Event{Type: Denial})
		l.Record(change(5))
		if s := l.Stats(); s.Lost != 2 || !strings.Contains(s.Failure, "no space") || !strings.Contains(log.String(), "Topic:t5") {
			t.Errorf("got %+v and the log\n%s\nwant two lost events, the cause, and the change", s, &log)
		}
		d.fail(nil)
		time.Sleep(retryInterval + time.Second)
		if got := entries(t, d.String()); len(got) != 1 || got[0].Type != Gap || got[0].Count != 2 || l.Stats().Failure != "" {
			t.Errorf("got %+v, %+v; want a gap of two events and no failure", got, l.Stats())
		}
	})
}

func TestAStalledDiskHoldsUpNoLoginAndAChangeOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, log := disk{stalled: make(chan struct{})}, disk{}
		defer close(d.stalled)
		l := open(t, Options{Stream: &d, Log: slog.New(slog.NewTextHandler(&log, nil))})
		start := time.Now()
		l.Record(Event{Type: Login})
		l.Record(change(5))
		if took := time.Since(start); took != changeWait || !strings.Contains(log.String(), "Topic:t5") {
			t.Errorf("took %s with the log\n%s\nwant %s and the change", took, &log, changeWait)
		}
	})
}

func FuzzAnyTextMakesOneBoundedPlainLine(f *testing.F) {
	f.Add("a\n{\"seq\":1}\x1b[2J\u009b\u202e\x7f\U000e0001\xff")
	f.Add(`","hash":"` + strings.Repeat("\x01", 2*changeFieldMax))
	f.Fuzz(func(t *testing.T, text string) {
		var out bytes.Buffer
		New(&out).Record(Event{Type: Change, Principal: security.Principal(text), Host: text, Request: text, Resource: text, Detail: text})
		line := strings.TrimSuffix(out.String(), "\n")
		if _, _, err := parseLine([]byte(line)); err != nil || len(line) >= lineMax || strings.ContainsAny(line, "\n\x1b\u009b\u202e\x7f") {
			t.Errorf("got %d bytes, %v: %.200q", len(line), err, line)
		}
		_, _, _ = parseLine([]byte(text))
	})
}
