package taildir_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/e2e/tier"
)

// block has delivered 200 lines of a log, and waits with 200 more for a full channel. It returns all.
func (tl *tail) block(log string) []string {
	tl.write(log, textOf(numbered(0, 200)))
	tl.start().wants(numbered(0, 200)...)
	tl.out.SetFull(true)
	tl.write(log, textOf(numbered(200, 400)))
	tl.out.WaitBlocked(tl.t)
	return numbered(0, 400)
}

// waitUnsettled waits until the blocked source has looked, and has saved the size of a log with these lines.
func (tl *tail) waitUnsettled(lines []string) {
	tl.eventually("the source has saved its backlog", func() bool {
		saved, _ := os.ReadFile(filepath.Join(tl.env.Dir, "taildir-backlog.json"))
		return strings.Contains(string(saved), fmt.Sprintf(`"size":%d`, len(textOf(lines))))
	})
}

// No log is there between the rotations, nor afterwards, as with logrotate's nocreate.
func TestUnseenLogsAreFoundWhateverTheirNameAndPlace(t *testing.T) {
	tier.Medium(t)
	for _, c := range []struct{ pattern, log, rotated string }{
		{`app\.log`, "app.log", "app.log.%d.gz"},
		{`app\.log`, "app.log", "app-%d.log.gz"},
		{`app\.log`, "app.log", "app.log.2026010%d.bak"},
		{`app\.log`, "app.log", "2026-01/app-01-31-2026-%d.log.gz"},
		{`web-01`, "web-01", "web-01.%d.gz"},
		{`10\.0\.0\.1`, "10.0.0.1", "old/10.0.0.1.%d"},
	} {
		for _, stopped := range []bool{false, true} {
			t.Run(fmt.Sprint(c.rotated, " stopped ", stopped), func(t *testing.T) {
				t.Parallel()
				tl := newTail(t, "("+c.pattern+`|zz-last\.log)`, "batchSize", "10")
				want := tl.block(c.log)
				if stopped {
					tl.crash(0)
				}
				for i := range 3 {
					lines, rotated := numbered(400+10*i, 410+10*i), fmt.Sprintf(c.rotated, i)
					want = append(want, lines...)
					tl.write(c.log, textOf(lines))
					tl.archive(c.log, rotated)
					tl.do(os.Chtimes(tl.path(rotated), time.Time{}, time.Now()))
				}
				if !stopped {
					tl.waitUnsettled(numbered(0, 410))
				}
				if tl.out.SetFull(false); stopped {
					tl.start()
				}
				tl.wantsOnly(want...)
				tl.wantsLost(0)
			})
		}
	}
}

func TestALogThatIsWrittenAndCompressedWhileTheChannelIsFullIsDelivered(t *testing.T) {
	tier.Medium(t)
	tl := newTail(t, `.*\.log`, "batchSize", "10")
	tl.block("app.log")
	tl.write("job-1.log.gz", tl.gzipped(textOf(numbered(400, 410))))
	tl.waitUnsettled(numbered(400, 410))
	tl.out.SetFull(false)
	tl.wantsOnly(numbered(0, 410)...)
}

func TestARunningSourceReadsNoFileOfALogThatNeverWas(t *testing.T) {
	tier.Medium(t)
	tl := newTail(t, `.*\.log`)
	tl.write("app.log", "one\n")
	tl.start().wants("one")
	tl.write("gc.log.0", "pause\n")
	tl.write("restored.log.gz", tl.gzipped("old\n"))
	tl.write("app.log.1", "two\n")
	tl.do(os.Truncate(tl.path("app.log"), 0))
	tl.wantsOnly("one", "two")
}

func TestTheCompressedLogOfAnotherInstanceIsNotRead(t *testing.T) {
	tl := newTail(t, `(app|zz-last)\.log`)
	tl.runAndRotate()
	tl.writeAt("app-2.log.gz", tl.gzipped("of another instance\n"), time.Now())
	tl.start().wantsOnly("last")
}

func TestRotationsWhileARotatedLogWaitsForTheChannelLoseNothingAndKeepTheOrder(t *testing.T) {
	tier.Medium(t)
	tl := newTail(t, `.*\.log`, "batchSize", "10")
	tl.write("app.log", "one\n")
	tl.start().wants("one")
	tl.stop()
	rotations := 0
	rotate := func(lines []string) {
		tl.write("app.log", textOf(lines))
		for i := rotations; i > 0; i-- {
			tl.do(os.Rename(tl.path(fmt.Sprint("app.log.", i, ".gz")), tl.path(fmt.Sprint("app.log.", i+1, ".gz"))))
		}
		rotations++
		tl.rotate("create", "app.log.1.gz")
	}
	rotate(numbered(0, 300))
	rotate(numbered(300, 400))
	tl.writeAt("app.log", textOf(numbered(400, 410)), time.Now())
	tl.out = new(sourcetest.Out)
	tl.out.SetFull(true)
	tl.src = sourcetest.New(t, "taildir", tl.settings, tl.env)
	tl.run = sourcetest.Start(t, tl.src, tl.out)
	tl.out.WaitBlocked(t)
	rotate(numbered(410, 420))
	tl.waitUnsettled(numbered(400, 420))
	tl.out.SetFull(false)
	tl.wantsOnly(numbered(0, 420)...)
	tl.wantsLost(0)
}

func TestAnEditOfOneEntryKeepsTheUnseenLogsOfTheOthers(t *testing.T) {
	for edited, want := range map[string][]string{"b.log": {"six", "b"}, "a.log": nil} {
		tl, path, _ := twoRuns(t)
		tl.write("b.log", "b\n")
		tl.start().wants("b")
		tl.stop()
		tl.archive("a.log", "a.log.2.gz")
		tl.writeAt("a.log.1", "six\n", time.Now())
		text, _ := tl.positions()
		pos := map[string]string{"a.log": `"pos":8`, "b.log": `"pos":2`}[edited]
		tl.do(os.WriteFile(path, []byte(strings.Replace(text, pos, `"pos":0`, 1)), 0o644))
		wantsLogged := tl.captureLog()
		tl.start().wantsOnly(want...)
		if want == nil { // Flume may have read a.log.1
			wantsLogged("rotated log is not read", "a.log.1")
		}
	}
}

func TestAFirstStartAfterFlumeNamesTheLogsThatWereRotatedSince(t *testing.T) {
	tl, _, _ := twoRuns(t)
	tl.write("a.log", "six\n")
	tl.archive("a.log", "a.log.1.gz")
	tl.do(os.Chtimes(tl.path("a.log.1.gz"), time.Time{}, time.Now()))
	tl.env.Dir, tl.env.Checkpoints = t.TempDir(), nil
	wantsLogged := tl.captureLog()
	tl.start().wantsOnly()
	wantsLogged("rotated log is not read", "a.log.1.gz")
}
