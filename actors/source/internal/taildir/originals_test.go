package taildir_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/taildir"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/testing/tier"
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
		{`app\.log`, "app.log", "app-%d.log"},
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

// Log4j 2 renames app.log to app-N.log, and renumbers the older files once it has its maximum.
func TestLogsThatLog4jRenamesDuringAStopAreDeliveredInOrder(t *testing.T) {
	for _, option := range []string{"false", "true"} {
		tl := newTail(t, `(app|zz-last)\.log`).withCopies(option)
		tl.writeAt("app-1.log", "before the first start\n", time.Now().Add(-time.Hour))
		tl.write("app.log", "one\n")
		tl.start().wants("one")
		tl.stop()
		rename := func(from, to string) { tl.do(os.Rename(tl.path(from), tl.path(to))) }
		tl.writeAt("app.log", "two\n", time.Now())
		rename("app.log", "app-2.log")
		tl.writeAt("app.log", "six\n", time.Now())
		rename("app.log", "app-3.log")
		tl.writeAt("app.log", "ten\n", time.Now())
		rename("app-2.log", "app-1.log")
		rename("app-3.log", "app-2.log")
		rename("app.log", "app-3.log")
		tl.write("app.log", "last\n")
		tl.start().wantsOnly("two", "six", "ten", "last")
		tl.wantsLost(0)
	}
}

func TestTheLogOfAnotherInstanceIsNamedAndNotRead(t *testing.T) {
	tl := newTail(t, `(app|app-1|zz-last)\.log`)
	tl.runAndRotate()
	tl.write("app-1.log", "followed\n")
	tl.writeAt("app-2.log", "of another instance\n", time.Now())
	wantsLogged := tl.captureLog()
	tl.start().eventually("both logs are read", func() bool { return len(tl.out.Bodies()) >= 2 })
	wantsLogged("seems to be of another log", "app-2.log")
	tl.restart().wantsNoMore()
}

// tarred is an archive with a file for each text.
func (tl *tail) tarred(texts ...string) string {
	files := fstest.MapFS{}
	for i, text := range texts {
		files[fmt.Sprint("logs/app.log.", i)] = &fstest.MapFile{Data: []byte(text)}
	}
	var b bytes.Buffer
	archive := tar.NewWriter(&b)
	tl.do(errors.Join(archive.AddFS(files), archive.Close()))
	return b.String()
}

func TestALogThatIsRotatedIntoATarArchiveIsDeliveredOnce(t *testing.T) {
	for _, pattern := range []string{`.*\.log`, `.*\.log.*`} {
		tl := newTail(t, pattern)
		tl.write("app.log", "one\n")
		tl.start().wants("one")
		tl.stop()
		tl.writeAt("app.log.2.tar.gz", tl.gzipped(tl.tarred("one\ntwo\n")), time.Now())
		tl.writeAt("app.log.1.tar", tl.tarred("six\n"), time.Now())
		tl.do(os.Remove(tl.path("app.log")))
		tl.writeAt("app.log", "last\n", time.Now())
		tl.start().wantsOnly("two", "six", "last")
		tl.wantsLost(0)
	}
}

func TestATarArchiveOfSeveralLogsIsAProblem(t *testing.T) {
	tl := newTail(t, `.*\.log`)
	tl.runAndRotate()
	tl.writeAt("app.log-20260101.tgz", tl.gzipped(tl.tarred("one\n", "two\n")), time.Now())
	wantsLogged := tl.captureLog()
	tl.start().wantsNoMore("last")
	wantsLogged("cannot read tar archive", "app.log-20260101.tgz")
	if tl.src.(api.ProblemReporter).Problem() == nil {
		t.Error("the source is healthy")
	}
}

func TestTheSeriesOfALogThatWasEmptyAtTheStopIsDelivered(t *testing.T) {
	for _, suffix := range []string{"", ".gz"} {
		tl := newTail(t, `(app|zz-last)\.log`)
		tl.write("app.log", "")
		tl.do(os.Link(tl.path("app.log"), tl.path("../keeps-the-inode")))
		tl.start().wantsNoMore()
		tl.stop()
		for i, line := range []string{"one\n", "two\n"} {
			name := fmt.Sprintf("app-%d.log%s", i+1, suffix)
			tl.write("app.log", line)
			if suffix == "" {
				tl.do(os.Rename(tl.path("app.log"), tl.path(name)))
			} else {
				tl.archive("app.log", name)
			}
			tl.do(os.Chtimes(tl.path(name), time.Time{}, time.Now()))
		}
		tl.writeAt("app.log", "last\n", time.Now())
		tl.start().wantsOnly("one", "two", "last")
	}
}

func TestALogThatVanishesDuringAStopIsNamedOnce(t *testing.T) {
	for _, option := range []string{"false", "true"} {
		tl := newTail(t, `.*\.log`).withCopies(option)
		var want []string
		for _, name := range []string{"deleted", "kept", "packed", "renamed", "truncated"} {
			tl.write(name+".log", name+"\n")
			want = append(want, name)
		}
		tl.start().eventually("all logs are read", func() bool { return len(tl.out.Bodies()) >= len(want) })
		tl.stop()
		tl.archive("packed.log", "packed.log.1.gz")
		tl.do(os.Rename(tl.path("renamed.log"), tl.path("renamed.log.1")))
		tl.do(os.Remove(tl.path("deleted.log")))
		tl.do(os.Truncate(tl.path("truncated.log"), 0))
		logFile, err := os.Create(filepath.Join(t.TempDir(), "log"))
		tl.do(err)
		tl.env.Log = slog.New(slog.NewTextHandler(logFile, nil))
		tl.start().wantsOnly()
		tl.stop()
		tl.do(logFile.Close())
		log, err := os.ReadFile(logFile.Name())
		tl.do(err)
		var named []string
		for _, m := range regexp.MustCompile(`while the source was down.*/(\w+)\.log`).FindAllSubmatch(log, -1) {
			named = append(named, string(m[1]))
		}
		slices.Sort(named)
		if !slices.Equal(named, []string{"deleted", "truncated"}) {
			t.Errorf("copyTruncate %s: two starts have named %q, want deleted and truncated:\n%s", option, named, log)
		}
		tl.wantsLost(0)
	}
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
	tl.src = sourcetest.New(t, taildir.New, "taildir", tl.settings, tl.env)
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
