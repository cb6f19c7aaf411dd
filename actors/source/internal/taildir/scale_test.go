package taildir_test

import (
	"fmt"
	"os"
	"runtime"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/actors/source/internal/kindtest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// allocations counts those of the whole process during do: a measure of work that
// does not depend on the machine's load.
func allocations(do func()) float64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	do()
	runtime.ReadMemStats(&after)
	return float64(after.Mallocs - before.Mallocs)
}

func TestTaildirsWorkGrowsNoFasterThanItsFiles(t *testing.T) {
	tier.Slow(t)
	work := func(files int) map[string]float64 {
		tl := newTail(t, `.*\.log`, "maxBackoffSleep", "5000", "backoffSleepIncrement", "1000")
		each := func(do func(name string)) {
			for i := range files {
				do(fmt.Sprintf("f%d.log", i))
			}
		}
		done := map[string]float64{}
		measure := func(what string, wait func()) {
			done[what] = allocations(func() { tl.start(); wait() })
			tl.run.Stop()
			tl.env.Checkpoints = tl.out.Checkpoints(len(tl.out.Batches()))
		}
		lines := func() { tl.out.WaitRecords(t, files) }
		each(func(name string) { tl.write(name, "one\n") })
		measure("first start", lines)
		each(func(name string) { tl.write(name, "two\n") })
		measure("restart", lines)
		each(func(name string) {
			tl.write(name, "three\n")
			tl.do(os.Rename(tl.path(name), tl.path(name+".1")))
		})
		measure("rotation", lines)
		each(func(name string) { tl.do(os.Remove(tl.path(name + ".1"))) })
		each(func(name string) { tl.do(os.Symlink("nowhere", tl.path(name+".gz"))) })
		tl.withCopies("false").settings["idleTimeout"] = "0"
		measure("deletion", func() { tl.waitForgotten(files) })
		return done
	}
	few, many := work(60), work(600)
	for what := range few {
		if ratio := many[what] / few[what]; ratio > 25 {
			t.Errorf("%s: ten times the files cost %.0f times the allocations", what, ratio)
		}
	}
}

func TestTaildirStaysWithinItsDescriptorsWhenNoFileEndsWithANewline(t *testing.T) {
	tier.Medium(t)
	var limit syscall.Rlimit
	tl := newTail(t, ".*log", "idleTimeout", "300", "maxBatchCount", "1", "batchSize", "1")
	tl.do(syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	defer func() { tl.do(syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)) }()
	low := limit
	low.Cur = 100
	tl.do(syscall.Setrlimit(syscall.RLIMIT_NOFILE, &low))
	for i := range 200 {
		tl.write(fmt.Sprintf("f%d.log", i), "one\ntwo\nunfinished")
	}
	tl.start()
	tl.out.WaitRecords(t, 600)
	if n := tl.env.Counters.EventReadFail.Load(); n != 0 {
		t.Errorf("%d files could not be read at first", n)
	}
}

func TestTheRestOfAnEndlessLineComesInSmallPieces(t *testing.T) {
	tier.Medium(t)
	tl := newTail(t, "a")
	kindtest.WriteEndlessLine(t, tl.path("a"))
	tl.start().out.WaitRecords(t, 5)
	kindtest.WantsPiecesOfAnEndlessLine(t, tl.out)
}
