package agent

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
)

const channelLog = "channel/a1/c1"

// covers says whether the losses name the event with this offset.
func covers(losses []harness.PossibleLoss, offset int) bool {
	return slices.ContainsFunc(losses, func(d harness.PossibleLoss) bool {
		return d.Log == channelLog && d.First <= offset && offset < d.Next
	})
}

// goOn starts an agent to whose store something was done. Either it is as if
// nothing had happened, or the agent refuses, names what may be lost and goes
// on after a repair, which names everything that does not come.
func goOn(l *harness.LogAgent, what string) (refused bool) {
	l.T.Helper()
	return goOnWith(l, l.Start(), what)
}

// goOnWith is goOn with an agent that may already run.
func goOnWith(l *harness.LogAgent, n *harness.Node, what string) (refused bool) {
	l.T.Helper()
	why := ""
	if n.IsReady() {
		why = untilOutOrNamed(l, n)
	} else {
		why = n.Messages()
		if code := n.ExitCode(); code != harness.ExitDisk {
			l.T.Errorf("%s: the agent ended with %v, want exit code %d\n%s", what, n.Err, harness.ExitDisk, why)
		}
	}
	if why == "" {
		stopDamaged(l, n)
		v := harness.CheckOutput(l.T, l.Feed.Next, l.Outs()...)
		totals.Records(v.Sent, len(v.Lost))
		if !v.Clean() {
			l.T.Errorf("%s: the agent started as if nothing were wrong, but %v\n%s", what, v, n.Messages())
		}
		return false
	}
	if !strings.Contains(why, "damaged") && !strings.Contains(why, "in doubt") {
		l.T.Errorf("%s: refused without saying what may be lost:\n%s", what, why)
	}
	losses := repair(l, what)
	n = l.Start()
	if !n.IsReady() {
		l.T.Fatalf("%s: the agent does not start after the repair: %v\n%s", what, n.Err, n.Messages())
	}
	untilDelivered(l, n)
	n.Stop()
	account(l, what, losses)
	return true
}

// stopDamaged stops an agent, which must exit with 0 unless it has found a damaged table.
func stopDamaged(l *harness.LogAgent, n *harness.Node) {
	l.T.Helper()
	n.Terminate()
	want := 0
	if strings.Contains(n.Messages(), "a Badger table fails its checksum") {
		want = harness.ExitDisk
	}
	if n.ExitCode() != want {
		l.T.Errorf("stopped by SIGTERM: %v, want exit code %d\n%s", n.Err, want, n.Messages())
	}
}

// untilOutOrNamed waits until everything is out, or until the agent ends or
// says that it cannot go on: then it is why.
func untilOutOrNamed(l *harness.LogAgent, n *harness.Node) (why string) {
	l.T.Helper()
	harness.Until(l.T, "everything is out or the reason is told", func() bool {
		if l.IsOut() {
			return true
		}
		select {
		case <-n.Exited:
			why = n.Messages()
			if code := n.ExitCode(); code != harness.ExitDisk {
				l.T.Errorf("the agent ended by itself with %v, want exit code %d\n%s", n.Err, harness.ExitDisk, why)
			}
			return true
		default:
		}
		if s := n.Get("/readyz?verbose"); strings.Contains(s, "damaged") {
			why = s
			stopDamaged(l, n)
			return true
		}
		return false
	})
	return why
}

// repair makes the store one that opens again, and returns what it gave up.
func repair(l *harness.LogAgent, what string) []harness.PossibleLoss {
	l.T.Helper()
	read := func(want int, args ...string) (losses []harness.PossibleLoss) {
		out, errs, code := harness.Call(l.T, append(args, "-o", "json")...)
		var report struct {
			PossiblyLost []harness.PossibleLoss `json:"doubts"`
		}
		if err := json.Unmarshal([]byte(out), &report); err != nil || code != want || len(report.PossiblyLost) == 0 {
			l.T.Errorf("%s: sluice %v: exit code %d, want %d; %v\n%s%s", what, args, code, want, err, out, errs)
		}
		return report.PossiblyLost
	}
	read(harness.ExitDisk, "check", l.Data())
	read(harness.ExitDisk, "repair", l.Data())
	return read(0, "repair", l.Data(), "--accept-loss")
}

// untilDelivered waits until the channel is empty and nothing comes out any more.
func untilDelivered(l *harness.LogAgent, n *harness.Node) {
	l.T.Helper()
	last, since := int64(-1), time.Now()
	harness.Until(l.T, "the channel is empty and nothing more comes out", func() bool {
		if sum := harness.BytesIn(l.Outs()...); sum != last || !strings.Contains(n.Get("/metrics"), `sluice_ledger_events{account="held",agent="a1",node="a1"} 0`) {
			last, since = sum, time.Now()
		}
		return time.Since(since) > time.Second
	})
}

// account fails the test unless everything that is lost was named. What was
// already delivered may come again after a repair.
func account(l *harness.LogAgent, what string, losses []harness.PossibleLoss) {
	l.T.Helper()
	v := harness.CheckOutput(l.T, l.Feed.Next, l.Outs()...)
	l.T.Logf("%s: after the repair: sent %d, lost %d, twice %d", what, v.Sent, len(v.Lost), len(v.Twice))
	// A file of which the store has lost all memory is never truncated: a line that was
	// being written when the agent was killed stays as it is.
	if len(v.Wrong) > v.Torn {
		l.T.Errorf("%s: %v", what, v)
	}
	if l.Feed.Rotates { // events do not lie in the channel by their numbers
		named := 0
		for _, d := range losses {
			if d.Log == channelLog {
				named += d.Next - d.First
			}
		}
		totals.Records(v.Sent, max(0, len(v.Lost)-named))
		totals.AllowedLoss(min(len(v.Lost), named))
		if len(v.Lost) > named {
			l.T.Errorf("%s: %d lines are lost, %d events were named: %v", what, len(v.Lost), named, losses)
		}
		return
	}
	unnamed := slices.DeleteFunc(v.Lost, func(id int) bool { return covers(losses, id) })
	totals.Records(v.Sent, len(unnamed))
	totals.AllowedLoss(len(v.Lost) - len(unnamed))
	if len(unnamed) > 0 {
		l.T.Errorf("%s: lost without being named: %s; named: %v", what, harness.Ranges(unnamed), losses)
	}
}

// mustBeLeft waits until no process has the store at data open: the child that looks at
// Badger for a node that starts ends a moment after a node that is killed.
func mustBeLeft(t *testing.T, data string) {
	t.Helper()
	lock, err := os.Open(filepath.Join(data, "lock"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = lock.Close() }()
	harness.Until(t, "the store is left", func() bool {
		return syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil
	})
}

func replaceDir(t *testing.T, dir, by string) {
	t.Helper()
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	harness.CopyDir(t, by, dir)
}

// restoredOrFlipped puts the older copy in place of Badger's directory, or
// flips a bit in it when there is none.
func restoredOrFlipped(l *harness.LogAgent, older string) (what string) {
	l.T.Helper()
	badger := filepath.Join(l.Data(), "badger")
	if older != "" {
		replaceDir(l.T, badger, older)
		totals.Add(totals.Corruptions, 1)
		return "an older copy of Badger"
	}
	kinds := harness.FilesIn(l.T, badger)
	names := slices.Sorted(maps.Keys(kinds))
	kind := names[l.Rnd.IntN(len(names))]
	if l.Rnd.IntN(2) == 0 && kinds[".mem"] != nil {
		kind = ".mem" // where everything new is
	}
	file := kinds[kind][l.Rnd.IntN(len(kinds[kind]))]
	harness.Harm(l.T, l.Rnd, filepath.Join(badger, file), 0)
	return "a flipped bit in " + file
}

// rest is a store at rest, with events in its channel, to which many things
// can be done one after the other.
type rest struct {
	*harness.LogAgent
	sizes     map[string]int64 // of delivered files
	positions []byte
}

// newRest makes the store: some events delivered and the agent stopped, then
// as many put while the sink cannot write, and the agent stopped or killed.
func newRest(t *testing.T, rnd *rand.Rand, clean bool, batch int) *rest {
	t.Helper()
	l := harness.NewLogAgent(t, rnd, harness.LogAgentSettings{Channel: "file", Sinks: 1, Batch: batch})
	put := func() {
		for range 20 {
			if err := l.Feed.Lines(75); err != nil {
				t.Fatal(err)
			}
		}
	}
	put()
	n := l.Start()
	n.MustBeReady()
	l.Await(n)
	n.Stop()

	out, away := l.Outs()[0], filepath.Join(l.Dir, "away")
	if err := os.Rename(out, away); err != nil {
		t.Fatal(err)
	}
	harness.WriteFile(t, out, "")
	put()
	n = l.Start("--drain", "1s")
	n.MustBeReady()
	harness.Until(t, "the channel holds what was put", func() bool {
		return strings.Contains(n.Get("/metrics"), `sluice_ledger_events{account="held",agent="a1",node="a1"} 1500`)
	})
	if clean {
		n.Stop()
	} else {
		time.Sleep(300 * time.Millisecond) // the durability checkpoint follows within 100 ms
		n.Kill()
	}
	if err := os.Remove(out); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(away, out); err != nil {
		t.Fatal(err)
	}
	r := &rest{LogAgent: l, sizes: map[string]int64{}}
	for _, file := range filesBelow(t, out) {
		info, err := os.Stat(file)
		if err != nil {
			t.Fatal(err)
		}
		r.sizes[file] = info.Size()
	}
	harness.CopyDir(t, l.Data(), r.copy())
	var err error
	if r.positions, err = os.ReadFile(filepath.Join(l.Dir, "positions.json")); err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *rest) copy() string { return filepath.Join(r.Dir, "copy") }

// reset brings everything back to where it was. Files of the sink keep their
// inodes, by which they are known.
func (r *rest) reset() {
	r.T.Helper()
	replaceDir(r.T, r.Data(), r.copy())
	for _, file := range filesBelow(r.T, r.Outs()[0]) {
		var err error
		if size, ok := r.sizes[file]; ok {
			err = os.Truncate(file, size)
		} else {
			err = os.Remove(file)
		}
		if err != nil {
			r.T.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(r.Dir, "positions.json"), r.positions, 0o600); err != nil {
		r.T.Fatal(err)
	}
}

func filesBelow(t *testing.T, dir string) (files []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// Whatever happens to a file of the store while nothing runs: what the channel
// held is delivered, or named as possibly lost.
func TestDamageAtRestIsHarmlessOrNamed(t *testing.T) {
	tier.Long(t)
	part := 0
	for _, clean := range []bool{true, false} {
		for _, batch := range []int{10, 1000} { // batches within Badger, and in segments
			part++
			t.Run(fmt.Sprintf("clean=%t,batch=%d", clean, batch), func(t *testing.T) {
				t.Parallel()
				rnd := harness.Choices(t, 100+part)
				r := newRest(t, rnd, clean, batch)
				kinds := harness.FilesIn(t, r.copy())
				names := slices.Sorted(maps.Keys(kinds))
				t.Logf("kinds of files: %v", names)
				refused, harmless := 0, 0
				every := len(names) * len(harness.Harms)
				for i := range max(harness.Times(3, 8, 2*every), harness.Times(0, 0, 1)*every) {
					r.reset()
					kind, h := names[rnd.IntN(len(names))], rnd.IntN(len(harness.Harms))
					switch {
					case harness.Times(0, 0, 1) > 0: // every harm to every kind
						kind, h = names[i/len(harness.Harms)%len(names)], i%len(harness.Harms)
					case i%2 == 0: // where most of it is
						kind = []string{".mem", ".seg", ".sst"}[i/2%3]
					case i == 1: // what tells the position file from one that Flume wrote
						kind = ".sha256"
					}
					if kinds[kind] == nil {
						kind = "witness"
					}
					file := kinds[kind][rnd.IntN(len(kinds[kind]))]
					what := fmt.Sprintf("%s: %s", file, harness.Harms[h].Name)
					harness.Harm(t, rnd, filepath.Join(r.Data(), file), h)
					if goOn(r.LogAgent, what) {
						refused++
					} else {
						harmless++
						t.Logf("%s: harmless", what)
					}
				}
				t.Logf("refused %d, harmless %d", refused, harmless)
			})
		}
	}
}
