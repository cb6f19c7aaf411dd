package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const killsPerLife = 5

func TestNothingIsLostOrRepeatedOverAFileChannelThatIsKilled(t *testing.T) {
	testKills(t, "file", harness.Times(10, 60, 600))
}

// A memory channel holds nothing across a crash, but the source forgets only
// what the sinks have committed, and the files of all of them are cut back to
// exactly that.
func TestNothingIsLostOrRepeatedOverAMemoryChannelThatIsKilled(t *testing.T) {
	tier.Slow(t)
	testKills(t, "memory", harness.Times(5, 20, 200))
}

func testKills(t *testing.T, channel string, kills int) {
	for i := range kills / killsPerLife {
		t.Run(fmt.Sprintf("life%d", i), func(t *testing.T) {
			t.Parallel()
			s := harness.LogAgentSettings{Channel: channel, Sinks: 1, Rotates: i%2 == 1}
			if i%3 == 0 {
				s.Sinks = 2
			}
			if channel == "file" {
				s.Codec = []string{"", "zstd", "", "lz4", "zstd"}[i%5]
			}
			l := harness.NewLogAgent(t, harness.Choices(t, i), s)
			l.Feed.Begin()
			older, at := "", 1+l.Rnd.IntN(killsPerLife-1)
			for k := 1; k <= killsPerLife; k++ {
				l.RunAndKill()
				badger := filepath.Join(l.Data(), "badger")
				if _, err := os.Stat(badger); err == nil && k >= at && older == "" && channel == "file" { // the first may die before it is made
					older = filepath.Join(l.Dir, "older")
					mustBeLeft(t, l.Data())
					harness.CopyDir(t, badger, older)
				}
			}
			l.Feed.End(t)
			if channel == "file" {
				if l.Rnd.IntN(2) == 0 {
					older = ""
					// Of the newest 100 ms nobody can tell damage from a torn tail.
					n := l.Start()
					n.MustBeReady()
					l.Await(n)
					time.Sleep(300 * time.Millisecond)
					n.Kill()
				}
				mustBeLeft(t, l.Data())
				what := restoredOrFlipped(l, older)
				if goOn(l, what) {
					return
				}
				t.Logf("%s: harmless", what)
			}
			l.MustBeWhole(l.Finish(l.Start()))
		})
	}
}
