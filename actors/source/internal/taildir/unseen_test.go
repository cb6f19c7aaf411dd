package taildir_test

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/taildir"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// writeAt writes a file with an exact time; the kernel's lags.
func (tl *tail) writeAt(name, text string, at time.Time) {
	tl.write(name, text)
	tl.do(os.Chtimes(tl.path(name), time.Time{}, at))
}

// runAndRotate delivers "one", and then rotates app.log while the source is down. The new log has "last".
func (tl *tail) runAndRotate() {
	tl.write("app.log", "one\n")
	tl.start().wants("one")
	tl.stop()
	tl.archive("app.log", "app.log.9.gz")
	tl.write("app.log", "last\n")
}

func TestUnseenLogsAreFoundOneDirectoryBelowUnlessThatHasItsOwnLog(t *testing.T) {
	tl := newTail(t, `.*\.log`)
	tl.do(os.Mkdir(tl.path("old"), 0o755))
	tl.do(os.Mkdir(tl.path("node2"), 0o755))
	tl.write("old/app.log.10", "before the first start\n")
	tl.runAndRotate()
	tl.write("old/app.log.1.gz", tl.gzipped("two\n"))
	tl.write("old/other.log.1", "of another log\n")
	tl.write("node2/app.log", "")
	tl.write("node2/app.log.1", "of another node\n")
	tl.start().wantsOnly("two", "last")
	tl.wantsLost(0)
}

func TestARunningSourceLooksOneDirectoryBelowAfterATruncation(t *testing.T) {
	tier.Medium(t)
	tl := newTail(t, `.*\.log`)
	tl.do(os.Mkdir(tl.path("old"), 0o755))
	tl.write("app.log", "one\n")
	tl.start().wants("one")
	tl.write("old/app.log.1", "two\n")
	tl.do(os.Truncate(tl.path("app.log"), 0))
	tl.wants("one", "two")
}

func TestAnEditOfTheFileGroupsKeepsTheUnseenLogsOfEarlierOnes(t *testing.T) {
	tl := newTail(t, `app\.log`)
	tl.runAndRotate()
	tl.write("app.log.1", "two\n")
	tl.write("added.log.1", "before it was added\n")
	tl.settings["filegroups.g"] = tl.path(`.*\.log`)
	tl.start().wantsOnly("two", "last")
}

func TestAnOldLogThatSomebodyUnpacksIsNotDelivered(t *testing.T) {
	tl := newTail(t, `.*\.log`)
	tl.writeAt("app.log.10.gz", tl.gzipped("old\n"), time.Now().Add(-time.Hour))
	tl.runAndRotate()
	tl.write("app.log.10", "old\n")
	tl.start().wantsOnly("last")
}

// logWriter writes app.log as some program does.
type logWriter struct {
	name        string
	header      string // the first line of each log
	keepsOffset bool   // it has no O_APPEND
	offset      int64
}

var logWriters = []logWriter{
	{name: "no header"},
	{name: "short header", header: "#Fields: a b c"},
	{name: "long header", header: "#Fields:" + strings.Repeat(" a", 600)},
	{name: "no O_APPEND", keepsOffset: true},
}

// write returns lines, after the header if it had to write that too.
func (w *logWriter) write(tl *tail, lines ...string) []string {
	f, err := os.OpenFile(tl.path("app.log"), os.O_CREATE|os.O_WRONLY, 0o644)
	tl.do(err)
	if !w.keepsOffset {
		w.offset = int64(len(tl.read("app.log")))
	}
	if w.offset == 0 && w.header != "" {
		lines = append([]string{w.header}, lines...)
	}
	n, err := f.WriteAt([]byte(textOf(lines)), w.offset)
	w.offset += int64(n)
	tl.do(errors.Join(err, f.Close()))
	return lines
}

// rotate copies app.log to a file, which it compresses if the name says so, and empties or replaces it.
func (tl *tail) rotate(how, to string) {
	text := tl.read("app.log")
	if filepath.Ext(to) == ".gz" {
		text = tl.gzipped(text)
	}
	tl.writeAt(to, text, time.Now())
	if how == "create" {
		tl.do(os.Remove(tl.path("app.log")))
	}
	tl.do(os.WriteFile(tl.path("app.log"), nil, 0o644))
}

func TestLogsThatBeginAlikeAreDeliveredOnceAndInOrder(t *testing.T) {
	tier.Medium(t)
	for _, w := range logWriters {
		for _, how := range []string{"create", "copytruncate"} {
			for _, when := range []string{"stopped", "crashed", "blocked"} {
				for _, option := range []string{"false", "true"} {
					t.Run(fmt.Sprint(w.name, " ", how, " ", when, " ", option), func(t *testing.T) {
						t.Parallel()
						newTail(t, `.*\.log`, "batchSize", "10").withCopies(option).rotateUnseen(w, how, when)
					})
				}
			}
		}
	}
}

func (tl *tail) rotateUnseen(w logWriter, how, when string) {
	want := w.write(tl, numbered(0, 200)...)
	tl.start().wants(want...)
	switch when {
	case "stopped":
		tl.stop()
		want = nil
	case "crashed":
		tl.crash(0)
	default:
		tl.out.SetFull(true)
		want = append(want, w.write(tl, numbered(200, 400)...)...)
		tl.out.WaitBlocked(tl.t)
	}
	for i, name := range []string{"app.log.4.gz", "app.log.3", "app.log.2.gz", "app.log.1.gz"} {
		want = append(want, w.write(tl, numbered(400+10*i, 410+10*i)...)...)
		tl.rotate(how, name)
	}
	tl.writeAt("app.log.3.gz", tl.gzipped(tl.read("app.log.3")), time.Now())
	want = append(want, w.write(tl, "last")...)
	if tl.out.SetFull(false); when != "blocked" {
		tl.start()
	}
	tl.wantsOnly(want...)
	tl.wantsLost(0)
}

func TestALogThatHadOnlyItsHeaderContinuesInOneRotatedFile(t *testing.T) {
	for how, want := range map[string][]string{
		"create":       {"one", "#", "two", "#", "last"},
		"copytruncate": {"#", "one", "#", "two", "last"}, // the log still has all that was read
	} {
		tl := newTail(t, `.*\.log`)
		tl.writeAt("app.log.3", "#\nbefore the first start\n", time.Now())
		tl.write("app.log", "#\n")
		tl.do(os.Link(tl.path("app.log"), tl.path("../keeps-the-inode")))
		tl.start().wants("#")
		tl.stop()
		tl.write("app.log", "one\n")
		tl.rotate(how, "app.log.2.gz")
		tl.write("app.log", "#\ntwo\n")
		tl.rotate(how, "app.log.1.gz")
		tl.write("app.log", "#\nlast\n")
		tl.start().wantsOnly(want...)
		tl.wantsLost(0)
	}
}

func TestALogThatHadOnlyItsHeaderDoesNotRepeatItsSuccessor(t *testing.T) {
	tl := newTail(t, `.*\.log`)
	tl.write("app.log", "#\n")
	tl.do(os.Link(tl.path("app.log"), tl.path("../keeps-the-inode")))
	tl.start().wants("#")
	tl.stop()
	tl.do(os.Remove(tl.path("app.log")))
	tl.writeAt("app.log", "#\none\n", time.Now())
	tl.start().wants("#", "one")
	tl.stop()
	tl.rotate("create", "app.log.1.gz")
	tl.start().wantsOnly()
	tl.wantsLost(0)
}

func TestACopyThatLacksTheLastLinesOfItsLogRepeatsNothing(t *testing.T) {
	tl := newTail(t, `.*\.log`)
	tl.write("app.log", textOf(numbered(0, 300)))
	tl.start().wants(numbered(0, 300)...)
	tl.write("app.log.1", tl.read("app.log"))
	tl.write("app.log", textOf(numbered(300, 301)))
	tl.wants(numbered(0, 301)...)
	tl.do(os.Truncate(tl.path("app.log"), 0))
	tl.wantsOnly(numbered(0, 301)...)
}

func TestABackupOfTheLiveLogHidesNoLaterLines(t *testing.T) {
	tl := newTail(t, `.*\.log`)
	tl.runAndRotate()
	tl.write("app.log", textOf(numbered(0, 5000)))
	tl.write("app.log.20260101", tl.read("app.log"))
	tl.write("app.log", textOf(numbered(5000, 5010)))
	tl.rotate("create", "app.log.1.gz")
	tl.start().wantsOnly(append([]string{"last"}, numbered(0, 5010)...)...)
}

func TestADeletedLogCountsAsLostAlthoughAnotherBeginsAlike(t *testing.T) {
	tl := newTail(t, `.*\.log`)
	tl.runAndRotate()
	hole := strings.Repeat("\x00", 2000)
	tl.writeAt("app.log.2.gz", tl.gzipped(hole+"two\nsix\n"), time.Now())
	tl.writeAt("app.log.1.gz", tl.gzipped(hole+hole+"ten\n"), time.Now())
	tl.start().wants("two", "six", "ten", "last")
	tl.do(os.Remove(tl.path("app.log.2.gz")))
	tl.crash(0)
	tl.wantsLostAtStop(false, 2)
	tl.start().wantsOnly("ten", "last")
	tl.wantsLost(2)
}

func TestAnUnseenLogThatCannotBeReadCountsAsLostOnce(t *testing.T) {
	tl := newTail(t, `.*\.log`)
	tl.runAndRotate()
	tl.writeAt("app.log.9.gz", "", time.Now())
	tl.writeAt("app.log.1.gz", "not a gzip file", time.Now())
	tl.start().wantsOnly("last")
	tl.wantsLost(1) // an estimate from its 15 bytes
}

func TestHalfALineIsLostByATruncationUnlessACopyHasIt(t *testing.T) {
	tl := newTail(t, `.*\.log`)
	tl.write("app.log", "one\ntw")
	tl.start().wants("one")
	tl.rotate("copytruncate", "app.log.1")
	tl.write("app.log", "six\nte")
	tl.wants("one", "tw", "six")
	tl.wantsLost(0)
	tl.do(os.WriteFile(tl.path("app.log"), []byte("last\n"), 0o644))
	tl.wantsOnly("one", "tw", "six", "last")
	tl.wantsLost(1)
}

func TestAnUpgradeDeliversOnlyTheLogsOfItsStop(t *testing.T) {
	sum := sha256.Sum256([]byte("old\n"))
	withPrints := fmt.Sprintf(`{"checked":"NOW","finished":[[4,%d]]}`, binary.BigEndian.Uint64(sum[:]))
	for _, backlog := range []string{"", withPrints} {
		tl := newTail(t, `.*\.log`)
		tl.write("app.log.10", "old\n")
		tl.runAndRotate()
		backlog = strings.Replace(backlog, "NOW", time.Now().Format(time.RFC3339Nano), 1)
		tl.do(os.WriteFile(filepath.Join(tl.env.Dir, "taildir-backlog.json"), []byte(backlog), 0o644))
		tl.do(os.Remove(filepath.Join(tl.env.Dir, "taildir-finished.json")))
		tl.writeAt("app.log.1", "two\n", time.Now())
		tl.start().wantsOnly("two", "last")
	}
}

func TestSkipToEndWithoutThePositionFileSkipsRotatedLogsToo(t *testing.T) {
	tl, path, _ := twoRuns(t)
	tl.write("a.log", "unread\n")
	tl.archive("a.log", "a.log.1.gz")
	tl.do(os.Remove(path))
	tl.settings["skipToEnd"] = "true"
	tl.start().waitForgotten(1)
	tl.wantsOnly()
	tl.wantsLost(0)
}

func TestALogResumesInACopyOfItsDirectoryOnTheSameDevice(t *testing.T) {
	tl := newTail(t, `.*\.log`)
	tl.write("a.log", textOf(numbered(0, 300)))
	tl.start().wants(numbered(0, 300)...)
	tl.stop()
	tl.moveDir()
	tl.write("a.log", "three\n")
	tl.start().wantsOnly("three")
}

// onLog calls do when the source logs a line that matches, before it goes on.
type onLog struct {
	line *regexp.Regexp
	do   func()
}

func (h onLog) Write(line []byte) (int, error) {
	if h.line.Match(line) {
		h.do()
	}
	return len(line), nil
}

func TestALogThatIsRotatedJustBeforeItIsFirstReadIsNotTakenForTheNext(t *testing.T) {
	tier.Medium(t)
	for _, c := range []struct {
		earlierLogs int
		staysEmpty  bool // until the source has gone on
	}{{0, false}, {0, true}, {1, false}, {1, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			tl, w := newTail(t, `app\.log`), logWriters[2]
			rotated := make(chan struct{})
			begins := onLog{regexp.MustCompile(fmt.Sprintf(`"tailing file".*app\.log stream.*\.%d at=0`, c.earlierLogs)), func() {
				tl.rotate("copytruncate", "app.log.2")
				if !c.staysEmpty {
					w.write(tl, "short")
				}
				close(rotated)
			}}
			tl.env.Log = slog.New(slog.NewTextHandler(begins, &slog.HandlerOptions{Level: slog.LevelDebug}))
			want := w.write(tl, numbered(0, 100)...)
			tl.start()
			if c.earlierLogs > 0 {
				tl.out.WaitRecords(t, len(want))
				tl.rotate("copytruncate", "app.log.3")
				want = append(want, w.write(tl, numbered(100, 200)...)...)
			}
			<-rotated
			if c.staysEmpty {
				w.write(tl, "short")
			}
			want = append(want, w.header, "short")
			tl.out.WaitRecords(t, len(want))
			tl.rotate("copytruncate", "app.log.1")
			want = append(want, w.write(tl, "last")...)
			tl.out.WaitRecords(t, len(want))
			slices.Sort(want)
			if got := slices.Sorted(slices.Values(tl.out.Bodies())); !slices.Equal(got, want) {
				t.Errorf("got %q", got)
			}
			tl.wantsLost(0)
		})
	}
}

func TestTheNextLogInTheSameFileIsNoCopyOfTheLastOne(t *testing.T) {
	tl, w := newTail(t, `app\.log`), logWriters[2]
	var emptied atomic.Bool
	defer taildir.GiveBirths(func() int64 { // asked as the search for a copy opens a file
		if emptied.Swap(false) {
			w.write(tl, "short")
		}
		return 0
	})()
	begins := onLog{regexp.MustCompile(`"tailing file".*\.1 at=0`), func() {
		tl.writeAt("app.log.2", tl.read("app.log"), time.Now().Add(time.Second)) // so that it is tried last
		tl.do(os.Truncate(tl.path("app.log"), 0))
		emptied.Store(true)
	}}
	ends := onLog{regexp.MustCompile(`reading it from the start.* read=0`), sync.OnceFunc(func() {
		tl.rotate("copytruncate", "app.log.1")
	})}
	tl.env.Log = slog.New(slog.NewTextHandler(io.MultiWriter(begins, ends), &slog.HandlerOptions{Level: slog.LevelDebug}))
	first := w.write(tl, "first")
	tl.start().out.WaitRecords(t, len(first))
	tl.rotate("copytruncate", "app.log.3")
	tl.write("app.log", textOf([]string{w.header, "other"}))
	tl.out.WaitRecords(t, 6)
	if got := tl.out.Bodies(); !slices.Contains(got, "other") || !slices.Contains(got, "short") {
		t.Errorf("got %q", got)
	}
	tl.stop()
	tl.wantsLost(0)
}

func TestALogThatIsCompressedWhileTheSourceStartsIsReadToItsEnd(t *testing.T) {
	var atOpen atomic.Pointer[func()]
	defer taildir.GiveBirths(func() int64 {
		if do := atOpen.Swap(nil); do != nil {
			(*do)()
		}
		return 1
	})()
	tl := newTail(t, `app\.log`, "idleTimeout", "50")
	tl.write("app.log", "a\n")
	tl.do(os.Link(tl.path("app.log"), tl.path("../keeps-the-inode")))
	tl.start().wants("a")
	tl.stop()
	tl.write("app.log", "b\n")
	atOpen.Store(new(func() { tl.rotate("create", "app.log.1.gz") })) // after the listing has found the log
	tl.start().wants("b")
	tl.write("app.log", "last\n")
	tl.wants("b", "last")
	tl.wantsLost(0)
	tl.stop()
}
