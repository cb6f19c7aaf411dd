package journald_test

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/filetest"
	"github.com/sluicehq/sluice/actors/source/internal/journald"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/testing/journaltest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

type (
	settings    = map[string]string
	checkpoints = map[string][]api.Checkpoint
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newJournal(t *testing.T) *journaltest.Journal {
	t.Helper()
	tier.Medium(t)
	return journaltest.New(t)
}

// run is one run of a source.
type run struct {
	*sourcetest.Running
	t   *testing.T
	src api.Source
	env api.Env
	out *sourcetest.Out
}

// prepare makes a source that reads j as this machine's journal.
func prepare(t *testing.T, j *journaltest.Journal, from checkpoints, more settings) *run {
	t.Helper()
	r := &run{t: t, env: sourcetest.Env(t), out: new(sourcetest.Out)}
	r.env.Checkpoints, r.env.AllowExec = from, false
	all := settings{"directory": j.Dir}
	maps.Copy(all, more)
	r.src = sourcetest.New(t, journald.New, "journald", all, r.env)
	journald.AsLocal(r.src, j.Boot)
	return r
}

func (r *run) start() *run {
	r.t.Helper()
	r.Running = sourcetest.Start(r.t, r.src, r.out)
	must(r.t, r.src.(api.ReadyWaiter).WaitReady(r.t.Context()))
	return r
}

func start(t *testing.T, j *journaltest.Journal, from checkpoints, more settings) *run {
	t.Helper()
	return prepare(t, j, from, more).start()
}

// expect waits for the last of want, and compares all bodies so far.
func (r *run) expect(want ...string) *run {
	r.t.Helper()
	r.out.Wait(r.t, "the last entry", func() bool { return slices.Contains(r.out.Bodies(), want[len(want)-1]) })
	if got := r.out.Bodies(); !slices.Equal(got, want) {
		r.t.Fatalf("got %.40q, want %.40q", got, want)
	}
	return r
}

// stop returns what a node would have stored.
func (r *run) stop() checkpoints {
	r.t.Helper()
	r.out.Wait(r.t, "a checkpoint", func() bool { return len(r.out.Batches()) > 0 })
	r.Stop()
	return r.out.Checkpoints(len(r.out.Batches()))
}

func (r *run) problem() string {
	if p := r.src.(api.ProblemReporter).Problem(); p != nil {
		return p.Reason
	}
	return ""
}

// expectLoss checks the count of lost entries, and that only a loss is a problem.
func (r *run) expectLoss(entries int64) {
	r.t.Helper()
	if got := r.env.Counters.Lost.Load(); got != entries || strings.Contains(r.problem(), "vacuumed") != (entries > 0) {
		r.t.Errorf("lost %d with the problem %q, want %d", got, r.problem(), entries)
	}
}

func TestJournaldKeepsTheContractOfASource(t *testing.T) {
	tier.Medium(t)
	sourcetest.Run(t, sourcetest.Subject{Kind: "journald", New: journald.New, Replays: true, Place: func(t *testing.T) sourcetest.Place {
		j := journaltest.New(t)
		return sourcetest.Place{
			Settings: settings{"directory": j.Dir, "batchSize": "10"},
			Feed: func(_ context.Context, _ api.Source, first, n int) error {
				var entries strings.Builder
				for i := range n {
					entries.Write(j.Entry("MESSAGE=" + sourcetest.Line(first+i)))
				}
				return j.Import(strings.NewReader(entries.String()))
			},
		}
	}})
}

func TestMessagesArriveByteForByte(t *testing.T) {
	j := newJournal(t)
	messages := []string{
		"", "two\n\nparagraphs\n", "\x00\xff\x1b[31m", "é=ü", "x\n\n__CURSOR=forged\nMESSAGE=forged\n\n",
		strings.Repeat("text ", 1<<20), strings.Repeat("\x01\n", 1<<20), "last",
	}
	j.Log(messages...)
	start(t, j, nil, nil).expect(messages...)
}

func TestFieldsBecomeHeaders(t *testing.T) {
	j := newJournal(t)
	j.Write([]string{"MESSAGE=m", "PRIORITY=3", "_SYSTEMD_UNIT=a.service", "TAG=one", "TAG=two", "RAW=\x00\n"})
	for fields, want := range map[string]map[string]string{
		"":          {"PRIORITY": "3", "_SYSTEMD_UNIT": "a.service"},
		"TAG OTHER": {"TAG": "one\ntwo"},
		"*":         {"PRIORITY": "3", "_SYSTEMD_UNIT": "a.service", "TAG": "one\ntwo", "RAW": "\x00\n", "_BOOT_ID": j.Boot},
	} {
		more := settings{}
		if fields != "" {
			more["fields"] = fields
		}
		want["timestamp"] = strconv.FormatInt(j.Clock.UnixMilli(), 10)
		if got := start(t, j, nil, more).expect("m").out.Records()[0].Headers; !maps.Equal(got, want) {
			t.Errorf("fields %q: got %q, want %q", fields, got, want)
		}
	}
}

func TestEntriesAreFilteredByUnitAndPriority(t *testing.T) {
	j := newJournal(t)
	entry := func(message string, fields ...string) []string { return append(fields, "MESSAGE="+message) }
	j.Write(
		entry("web", "_SYSTEMD_UNIT=web.service", "PRIORITY=6"),
		entry("web error", "_SYSTEMD_UNIT=web.service", "PRIORITY=3"),
		entry("started web", "_SYSTEMD_UNIT=init.scope", "UNIT=web.service", "_PID=1", "PRIORITY=4"),
		entry("claims web", "_SYSTEMD_UNIT=db.service", "UNIT=web.service", "COREDUMP_UNIT=web.service", "_PID=7", "_UID=7"),
		entry("escaped", `_SYSTEMD_UNIT=a\x2db.mount`, "_SYSTEMD_SLICE=my.slice"),
		entry("end", "_SYSTEMD_UNIT=end@1.service", "PRIORITY=0"),
	)
	for _, c := range []struct {
		settings
		want []string
	}{
		{settings{"units": "web end@*"}, []string{"web", "web error", "started web", "end"}},
		{settings{"units": `a\x2db.mount end@?`}, []string{"escaped", "end"}},
		{settings{"units": "my.slice end@1.service"}, []string{"escaped", "end"}},
		{settings{"priority": "WARNING"}, []string{"web error", "started web", "end"}},
		{settings{"priority": "3", "units": "*"}, []string{"web error", "end"}},
		{settings{"excludeUnits": "web *.mount"}, []string{"claims web", "end"}},
	} {
		start(t, j, nil, c.settings).expect(c.want...).Stop()
	}
}

func TestAPatternMatchesAUnitThatStartsLater(t *testing.T) {
	j := newJournal(t)
	r := start(t, j, nil, settings{"units": "job-*"})
	j.Write([]string{"MESSAGE=ran", "_SYSTEMD_UNIT=job-1.service"})
	r.expect("ran")
}

func TestTheCursorPassesWhatIsFilteredOut(t *testing.T) {
	j := newJournal(t)
	j.Log("old", "older")
	saved := start(t, j, nil, settings{"units": "quiet"}).stop()
	j.Log("new")
	start(t, j, saved, nil).expect("new").expectLoss(0)
}

func TestSkipToEndSkipsOnlyAtTheFirstStart(t *testing.T) {
	for _, old := range [][]string{nil, {"old"}} {
		j := newJournal(t)
		j.Log(old...)
		skip := settings{"skipToEnd": "true"}
		saved := start(t, j, nil, skip).stop()
		j.Log("while stopped")
		later := start(t, j, saved, skip).expect("while stopped").stop()["journal"][0]

		// A channel that has got nothing yet does not start before the skipped entries.
		start(t, j, checkpoints{"journal": {{Stream: "journal", Data: later.Data}, later}}, skip).expect("while stopped")
	}
}

func TestReadingContinuesAcrossRotationsAndBoots(t *testing.T) {
	for name, clockStep := range map[string]time.Duration{"a steady clock": 0, "a clock that goes back": -24 * time.Hour} {
		for how, next := range map[string]func(*journaltest.Journal) string{"rotated": (*journaltest.Journal).Rotate, "renumbered": (*journaltest.Journal).Restart} {
			t.Run(name+", "+how, func(t *testing.T) {
				j := newJournal(t)
				j.Log("a")
				r := start(t, j, nil, nil).expect("a")
				next(j)
				j.Clock = j.Clock.Add(clockStep)
				j.Log("b")
				saved := r.expect("a", "b").stop()

				j.Log("shutdown")
				next(j)
				j.Reboot(2)
				j.Clock = j.Clock.Add(clockStep)
				j.Log("boot")
				r = start(t, j, saved, nil).expect("shutdown", "boot")
				r.expectLoss(0)
				saved = r.stop()

				j.Log("c")
				start(t, j, saved, nil).expect("c").expectLoss(0)
			})
		}
	}
}

func TestADirectoryIsFollowedAcrossItsBoots(t *testing.T) {
	j := newJournal(t)
	j.Log("a")
	j.Reboot(2)
	j.Log("b")
	r := prepare(t, j, nil, nil)
	journald.AsLocal(r.src, "")
	r.start().expect("a", "b")
	j.Reboot(3)
	j.Log("c")
	r.expect("a", "b", "c")
}

func TestAVacuumedCursorIsReportedIfEntriesWentWithIt(t *testing.T) {
	for _, unread := range [][]string{nil, {"x", "y"}} {
		j := newJournal(t)
		j.Log("a")
		saved := start(t, j, nil, nil).expect("a").stop()
		j.Log(unread...)
		must(t, os.Remove(j.Rotate()))
		j.Clock = j.Clock.Add(-time.Hour)
		j.Log("b", "c")
		start(t, j, saved, nil).expect("b", "c").expectLoss(int64(len(unread)))
	}
}

func TestEntriesThatAreVacuumedWhileTheChannelIsFullAreReported(t *testing.T) {
	j := newJournal(t)
	const entries = 4000 // more than the pipe holds, and than journalctl reads before it notices
	var messages []string
	for i := range entries {
		messages = append(messages, fmt.Sprintf("%01000d", i))
	}
	j.Log(messages...)
	r := prepare(t, j, nil, nil)
	r.out.SetFull(true)
	r.start().out.WaitBlocked(t)
	if r.src.(api.FileLister).Files(0).UnreadBytes == 0 {
		t.Error("a blocked source says that nothing is unread")
	}
	must(t, os.Remove(j.Rotate()))
	j.Log("last")
	r.out.SetFull(false)
	r.out.Wait(t, "the last entry", func() bool { return slices.Contains(r.out.Bodies(), "last") })
	read := r.out.Len() - 1
	r.expect(append(messages[:read], "last")...).expectLoss(int64(entries - read))
}

func TestAFileThatIsMissingAfterTheCursorIsReported(t *testing.T) {
	for name, spoil := range map[string]func(string) error{
		"deleted":   os.Remove,
		"truncated": func(path string) error { return os.Truncate(path, 4096) },
	} {
		t.Run(name, func(t *testing.T) {
			j := newJournal(t)
			j.Log("a")
			saved := start(t, j, nil, nil).expect("a").stop()
			j.Rotate()
			j.Log(slices.Repeat([]string{"x"}, 300)...)
			must(t, spoil(j.Rotate()))
			j.Log("b")
			start(t, j, saved, nil).expect("b").expectLoss(300)
		})
	}
}

func TestOneMissingEntryIsReportedAndARetriedWriteIsNot(t *testing.T) {
	j := newJournal(t)
	j.Log("a")
	file, err := os.ReadFile(j.Active())
	must(t, err)
	file[160]++ // the last sequence number used
	must(t, os.WriteFile(j.Active(), file, 0o600))
	j.Rotate()
	j.Log("b")
	j.Rotate()
	j.Log("x")
	must(t, os.Remove(j.Rotate()))
	j.Log("c")
	start(t, j, nil, nil).expect("a", "b", "c").expectLoss(1)
}

func TestABlockedSourceEstimatesWhatIsUnread(t *testing.T) {
	j := newJournal(t)
	j.Log(slices.Repeat([]string{strings.Repeat("x", 100)}, 500)...)
	r := prepare(t, j, nil, settings{"batchSize": "1"})
	expectRead := func(want int64) {
		t.Helper()
		if f := r.src.(api.FileLister).Files(1).Files[0]; f.SizeBytes-f.UnreadBytes != want {
			t.Errorf("got %+v, want %d bytes read", f, want)
		}
	}
	await := func(least, most int64) {
		t.Helper()
		filetest.Await(t, r.src, fmt.Sprint(least, " to ", most, " unread bytes"), func(list api.FileList) bool {
			return least <= list.UnreadBytes && list.UnreadBytes <= most
		})
	}
	r.out.SetFull(true)
	r.start().out.WaitBlocked(t)
	await(500*100, 501*100)
	expectRead(0)
	r.out.SetFull(false)
	await(0, 0)
	expectRead(500 * 100)
	if got := r.out.Len(); got != 500 {
		t.Errorf("nothing is unread after %d of 500 entries", got)
	}
}

func TestAJournalThatSeveralMachinesWriteIsAProblem(t *testing.T) {
	one, two := journaltest.BootID(1), journaltest.BootID(2)
	for _, c := range []struct {
		written, idle []string
		problem       bool
	}{
		{written: []string{"remote-a.journal", "remote-b.journal"}, problem: true},
		{written: []string{one + "/system.journal", two + "/system.journal"}, problem: true},
		{written: []string{"remote-a.journal", "remote-a@1.journal"}, idle: []string{"remote-b.journal"}},
		{written: []string{one + "/system.journal", one + "/user-1000.journal"}, idle: []string{two + "/system.journal"}},
	} {
		j := newJournal(t)
		for age, names := range map[time.Duration][]string{-time.Hour: c.written, time.Hour: c.idle} {
			for _, name := range names {
				path := filepath.Join(j.Dir, name)
				must(t, os.MkdirAll(filepath.Dir(path), 0o700))
				must(t, os.Rename(j.Restart(), path))
				must(t, os.Chtimes(path, time.Time{}, time.Now().Add(-age)))
			}
		}
		j.Log("a")
		if got := start(t, j, nil, nil).expect("a").problem(); strings.Contains(got, "several machines") != c.problem {
			t.Errorf("%+v: the problem is %q", c, got)
		}
	}
}

// The journal is not fsynced for each entry, so a power cut can take its end, and the numbers are used again.
func TestNoEntryIsSkippedAfterAPowerCut(t *testing.T) {
	j := newJournal(t)
	j.Log("a")
	synced, err := os.ReadFile(j.Active())
	must(t, err)
	j.Log("b", "c", "d")
	saved := start(t, j, nil, nil).expect("a", "b", "c", "d").stop()
	must(t, os.WriteFile(j.Active(), synced, 0o600))
	j.Reboot(2)
	j.Log("e", "f")
	start(t, j, saved, nil).expect("e", "f")
}

func TestAChannelThatIsAheadSkipsNothingNewAfterAVacuum(t *testing.T) {
	j := newJournal(t)
	j.Log("a", "b", "c")
	first := j.Rotate()
	j.Log("d")
	one := settings{"batchSize": "1"}
	batches := start(t, j, nil, one).expect("a", "b", "c", "d").out.Batches()
	for gone, ahead := range map[string]api.Checkpoint{"entries before its cursor": batches[3].At, "its cursor too": batches[2].At} {
		must(t, os.RemoveAll(first))
		r := start(t, j, checkpoints{"journal": {batches[0].At, ahead}}, nil)
		j.Log(gone)
		r.out.Wait(t, "the new entry", func() bool { return slices.Contains(r.out.Bodies(), gone) })
		for _, b := range r.out.Batches() {
			for _, record := range b.Records {
				had := record.Body == "d" && ahead.Pos == batches[3].At.Pos
				if skipped := b.At.Pos <= ahead.Pos; skipped != had {
					t.Errorf("without %s: the channel at %d skips %q at %d: %t", gone, ahead.Pos, record.Body, b.At.Pos, skipped)
				}
			}
		}
	}
}

func TestAnotherDirectoryIsReadFromItsStartAndAMovedOneIsNot(t *testing.T) {
	older, j := newJournal(t), newJournal(t)
	older.Boot = journaltest.BootID(7)
	older.Log("other")
	j.Log("a")
	saved := start(t, j, nil, nil).expect("a").stop()
	start(t, older, saved, nil).expect("other").expectLoss(0)

	j.Log("b")
	link := filepath.Join(t.TempDir(), "link")
	must(t, os.Symlink(j.Dir, link))
	start(t, j, saved, settings{"directory": link}).expect("b")
}

func TestAJournalThatCannotBeReadIsAProblemUntilItCan(t *testing.T) {
	for want, spoil := range map[string]func(*testing.T, *journaltest.Journal) (repair func()){
		"no journal files in": func(t *testing.T, j *journaltest.Journal) func() {
			must(t, os.Rename(j.Active(), j.Active()+".away"))
			return func() { must(t, os.Rename(j.Active()+".away", j.Active())) }
		},
		"group systemd-journal": func(t *testing.T, j *journaltest.Journal) func() {
			if os.Geteuid() == 0 {
				t.Skip("root can read any file; packaging/test/edge.sh covers this")
			}
			archived := j.Rotate()
			must(t, os.Chmod(archived, 0))
			return func() { must(t, os.Chmod(archived, 0o600)) }
		},
		"journalctl is not in the PATH": func(t *testing.T, _ *journaltest.Journal) func() {
			path := os.Getenv("PATH")
			t.Setenv("PATH", t.TempDir())
			return func() { t.Setenv("PATH", path) }
		},
		"out of luck": func(t *testing.T, _ *journaltest.Journal) func() {
			failing := filepath.Join(t.TempDir(), "journalctl")
			must(t, os.WriteFile(failing, []byte("#!/bin/sh\necho out of luck >&2\nexit 1\n"), 0o700))
			t.Setenv("PATH", filepath.Dir(failing)+":"+os.Getenv("PATH"))
			return func() { must(t, os.Remove(failing)) }
		},
	} {
		t.Run(want, func(t *testing.T) {
			j := newJournal(t)
			j.Log("a")
			repair := spoil(t, j)
			r := start(t, j, nil, nil)
			if got := r.problem(); !strings.Contains(got, want) {
				t.Errorf("the problem is %q", got)
			}
			repair()
			if got := r.expect("a").problem(); got != "" {
				t.Errorf("after the repair the problem is %q", got)
			}
		})
	}
}

// smallChannel holds two events.
type smallChannel struct{ *sourcetest.Out }

func (smallChannel) BatchLimit() int { return 2 }

func TestABatchFitsItsChannel(t *testing.T) {
	j := newJournal(t)
	j.Log("a", "b", "c", "d", "e")
	r := prepare(t, j, nil, nil)
	sourcetest.Start(t, r.src, smallChannel{r.out})
	for _, b := range r.expect("a", "b", "c", "d", "e").out.Batches() {
		if len(b.Records) > 2 {
			t.Errorf("a batch has %d events", len(b.Records))
		}
	}
}

func TestBadSettingsAreRefused(t *testing.T) {
	for property, values := range map[string][]string{
		"units":        {"a,b", "a;b", "[", "--file=/etc/shadow"},
		"excludeUnits": {"$(id)"},
		"priority":     {"8", "warn", "0..3"},
		"fields":       {"message", "A,B", "A=b"},
	} {
		for _, value := range values {
			_, err := journald.New(topologies.SettingsOf(kinds.Source, "journald", settings{property: value}), sourcetest.Env(t))
			if err == nil || !strings.Contains(err.Error(), property) {
				t.Errorf("%s = %s: got %v, want an error that names the property", property, value, err)
			}
		}
	}
}
