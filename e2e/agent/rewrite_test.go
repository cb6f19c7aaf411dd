package agent

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// rewrites are the ways in which a log begins anew under its own name.
var rewrites = []struct {
	name string
	do   func(f *harness.Feed) error
}{
	{"copytruncate", func(f *harness.Feed) error {
		text, err := os.ReadFile(now(f))
		if err != nil {
			return err
		}
		// Where the agent does not look.
		if err := os.WriteFile(filepath.Join(f.Dir, "old"), text, 0o600); err != nil {
			return err
		}
		return os.Truncate(now(f), 0)
	}},
	{"inode reuse", func(f *harness.Feed) error {
		if err := f.F.Close(); err != nil {
			return err
		}
		f.F = nil
		return os.Remove(now(f))
	}},
}

func now(f *harness.Feed) string { return filepath.Join(f.Dir, "app.log") }

func inode(t *testing.T, path string) uint64 {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info.Sys().(*syscall.Stat_t).Ino
}

// isSettled says that the agent has noted in the position file that all of the
// log is read and safe.
func isSettled(l *harness.LogAgent) bool {
	var all []struct {
		Inode uint64
		Pos   int64
		File  string
	}
	text, err := os.ReadFile(filepath.Join(l.Dir, "positions.json"))
	if err != nil || json.Unmarshal(text, &all) != nil {
		return false
	}
	info, err := os.Stat(now(l.Feed))
	if err != nil {
		return false
	}
	for _, p := range all {
		if p.File == now(l.Feed) {
			return p.Inode == info.Sys().(*syscall.Stat_t).Ino && p.Pos == info.Size()
		}
	}
	return false
}

// The file is another one though it has the old name, and often the old inode:
// it is read from its begin, whether it is shorter than what was read before
// or has grown beyond that, and whether the agent sees it happen or is dead.
func TestALogThatBeginsAnewIsReadFromItsBegin(t *testing.T) {
	tier.Long(t)
	for i, rewrite := range rewrites {
		for j, channel := range []string{"file", "memory"} {
			t.Run(rewrite.name+"/"+channel, func(t *testing.T) {
				t.Parallel()
				l := harness.NewLogAgent(t, harness.Choices(t, 480+10*j+i), harness.LogAgentSettings{Channel: channel, Sinks: 1})
				l.Configure("a1.sources.r1.writePosInterval = 20")
				l.Put(500)
				reused := 0
				rounds := harness.Times(4, 8, 60)
				for round := range rounds {
					n := l.Start()
					n.MustBeReady()
					// What is cut away unread nobody can deliver, and from a memory
					// channel nobody can what the sink had not committed.
					l.Await(n)
					harness.Until(t, "all of it is committed", func() bool { return isSettled(l) })
					old := inode(t, now(l.Feed))
					dead := l.Rnd.IntN(3) > 0
					if dead {
						n.Kill()
					}
					if err := rewrite.do(l.Feed); err != nil {
						t.Fatal(err)
					}
					for _, lines := range [][]int{{100}, {2000}, {1, 300}, {900, 50}}[round%4] {
						l.Put(lines)
					}
					if inode(t, now(l.Feed)) == old {
						reused++
					}
					n.Kill()
					l.Kills++
				}
				t.Logf("the new file had the inode of the old one %d of %d times", reused, rounds)
				l.MustBeWhole(l.Finish(l.Start()))
			})
		}
	}
}

// Rewritten, killed and rewritten again without a pause for whoever reads:
// lines may be cut away unread, but none comes twice. A log that is cut and has
// grown beyond where it was read before anybody looks again has one name, one
// inode and a greater size: the line at that place may come without its begin.
func TestALogThatIsRewrittenUnderAKilledAgentNeverRepeats(t *testing.T) {
	tier.Slow(t)
	for i, rewrite := range rewrites {
		t.Run(rewrite.name, func(t *testing.T) {
			t.Parallel()
			l := harness.NewLogAgent(t, harness.Choices(t, 500+i), harness.LogAgentSettings{Channel: "file", Sinks: 1})
			l.Put(100)
			for range harness.Times(4, 8, 60) {
				n := l.Start()
				if l.Rnd.IntN(2) == 0 {
					n.MustBeReady()
				}
				for range 1 + l.Rnd.IntN(3) {
					if err := rewrite.do(l.Feed); err != nil {
						t.Fatal(err)
					}
					l.Put(1 + l.Rnd.IntN(1000))
				}
				n.Kill()
				l.Kills++
			}
			n := l.Start()
			n.MustBeReady()
			l.Put(10) // the last lines are there to be read
			last := l.Feed.Next - 1
			harness.Until(t, "the last line is out", func() bool {
				v := harness.CheckOutput(t, l.Feed.Next, l.Outs()...)
				return len(v.Lost) == 0 || v.Lost[len(v.Lost)-1] != last
			})
			n.Terminate()
			v := harness.CheckOutput(t, l.Feed.Next, l.Outs()...)
			want := 0
			if len(v.Lost) > 0 && n.Said("error: source a1.r1 lost about") == 1 {
				want = 1
			}
			if n.ExitCode() != want {
				t.Errorf("stopped by SIGTERM: %v, want exit code %d\n%s", n.Err, want, n.Messages())
			}
			t.Logf("%d kills: sent %d, cut away unread %d", l.Kills, v.Sent, len(v.Lost))
			cut := 0
			for _, w := range v.Wrong {
				if rewrite.name == "copytruncate" && strings.Contains(w, " crc=") {
					cut++
				}
			}
			if len(v.Twice)+len(v.Wrong)-cut > 0 {
				t.Error(fmt.Sprint(v), harness.LastLines(filepath.Join(l.Dir, "stderr"), 60))
			}
		})
	}
}
