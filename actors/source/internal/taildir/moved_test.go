package taildir_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/taildir"
)

// nextTick waits until a new file gets a later time than all that exist.
func (tl *tail) nextTick() {
	tl.t.Helper()
	if taildir.BirthAt(tl.t.TempDir()) == 0 {
		tl.t.Skip("the file system has no creation times")
	}
	now := time.Now().UnixNano()
	tl.eventually("the next tick of file times", func() bool { return taildir.BirthAt(tl.t.TempDir()) > now })
}

// moveDir gives the directory and its files new inodes, as a restore does.
func (tl *tail) moveDir() {
	tl.t.Helper()
	tl.nextTick()
	aside := filepath.Join(tl.t.TempDir(), "logs")
	tl.do(os.Rename(tl.dir, aside))
	tl.do(os.CopyFS(tl.dir, os.DirFS(aside)))
	files, err := os.ReadDir(aside)
	tl.do(err)
	for _, file := range files {
		info, err := file.Info()
		tl.do(err)
		tl.do(os.Chtimes(tl.path(file.Name()), time.Time{}, info.ModTime()))
	}
}

// writeOutput makes the file of a sink that has delivered lines.
func (tl *tail) writeOutput(name string, lines []string) {
	tl.t.Helper()
	tl.nextTick()
	tl.do(os.MkdirAll(filepath.Dir(tl.path(name)), 0o755))
	tl.write(name, textOf(lines))
}

// readLog has delivered so many lines of app.log, which is an hour old, and has stopped.
func readLog(t *testing.T, lines int) *tail {
	tl := newTail(t, `.*\.log`)
	tl.writeAt("app.log", textOf(numbered(0, lines)), time.Now().Add(-time.Hour))
	tl.start().wants(numbered(0, lines)...)
	tl.stop()
	return tl
}

func TestAMovedLogWinsOverItsCopies(t *testing.T) {
	for _, name := range []string{"out/1700000000000-1", "backup/app.log", "app.log.1"} {
		for _, lines := range []int{300, 20_000} {
			t.Run(fmt.Sprint(name, " ", lines), func(t *testing.T) {
				tl := readLog(t, lines)
				tl.moveDir()
				tl.write("app.log", textOf(numbered(lines, lines+100)))
				tl.writeOutput(name, numbered(0, lines+50))
				tl.start().wantsOnly(numbered(lines, lines+100)...)
				tl.wantsLost(0)
			})
		}
	}
}

func TestAMovedLogWinsOverAnOutputThatHasOtherLogsToo(t *testing.T) {
	for _, name := range []string{"app.log", "app.log.1.gz"} {
		t.Run(name, func(t *testing.T) {
			tl := newTail(t, `.*\.log.*`)
			lines := numbered(0, 300)
			text := textOf(lines)
			if name != "app.log" {
				text = tl.gzipped(text)
			}
			tl.write(name, text)
			tl.start().wants(lines...)
			tl.stop()
			tl.moveDir()
			tl.writeOutput("out/1700000000000-1", append(lines, "of another log"))
			tl.start().wantsOnly()
			tl.wantsLost(0)
		})
	}
}

func TestTheOutputOfASinkRepeatsNothingOfAMovedLogAfterACrash(t *testing.T) {
	for _, rotated := range []bool{false, true} {
		t.Run(fmt.Sprint("rotated ", rotated), func(t *testing.T) {
			tl := readLog(t, 300)
			tl.moveDir()
			if rotated {
				tl.do(os.Rename(tl.path("app.log"), tl.path("app.log.1")))
			}
			tl.write("app.log", textOf(numbered(300, 400)))
			tl.start().wants(numbered(300, 400)...)
			tl.crash(len(tl.out.Batches()))
			tl.write("app.log", "new\n")
			tl.writeOutput("out/1700000000000-1", numbered(0, 400))
			tl.start().wantsOnly("new")
			tl.wantsLost(0)
		})
	}
}

func TestAMovedLogIsDeliveredOnceWhenItIsRotatedOrMovedAgain(t *testing.T) {
	const lines = 20_000
	for _, to := range []string{"app.log.1", "old/app.log.1.gz", "saved", "moved again"} {
		t.Run(to, func(t *testing.T) {
			tl := readLog(t, lines)
			tl.moveDir()
			tl.write("app.log", "one\n")
			tl.start().wants("one")
			tl.wantsNoMore("one")
			tl.stop()
			tl.do(os.Remove(tl.path("zz-last.log")))
			tl.write("app.log", "two\n")
			tl.nextTick()
			if to == "moved again" {
				tl.moveDir()
			} else {
				tl.archive("app.log", to)
			}
			tl.write("app.log", "three\n")
			tl.start().wants("two", "three")
			tl.wantsLost(0)
		})
	}
}

func TestALogThatWasMovedAndRotatedLosesNothingBehindItsHeader(t *testing.T) {
	header := strings.Repeat("h", 2000)
	for _, to := range []string{"app.log.1", "old/app.log.1.gz"} {
		t.Run(to, func(t *testing.T) {
			tl := newTail(t, `.*\.log`)
			tl.write("app.log", header+"\n")
			tl.start().wants(header)
			tl.stop()
			tl.moveDir()
			tl.write("app.log", "one\n")
			tl.archive("app.log", to)
			tl.write("app.log", header+"\ntwo\n")
			tl.start().out.Wait(t, "the live log", func() bool { return slices.Contains(tl.out.Bodies(), "two") })
			got := slices.DeleteFunc(tl.out.Bodies(), func(body string) bool { return body == header })
			if !slices.Equal(got, []string{"one", "two"}) {
				t.Errorf("got %q besides the header, want one and two", got)
			}
		})
	}
}

// readRaw has delivered the bytes of app.log.1.gz up to their last newline, and has stopped.
func readRaw(t *testing.T, lines int) *tail {
	tl := newTail(t, `.*\.log.*`, "gzipFiles", "raw")
	packed := tl.storedInGzip(textOf(numbered(0, lines)))
	tl.write("app.log.1.gz", packed)
	tl.start().out.WaitRecords(t, strings.Count(packed, "\n"))
	tl.stop()
	delete(tl.settings, "gzipFiles")
	return tl
}

func TestAMovedFileThatWasReadRawIsNeitherLostNorRepeated(t *testing.T) {
	for _, name := range []string{"app.log.1.gz", "app.log.2.gz"} {
		for _, lines := range []int{3, 300} {
			t.Run(fmt.Sprint(name, " ", lines), func(t *testing.T) {
				tl := readRaw(t, lines)
				tl.moveDir()
				if name != "app.log.1.gz" {
					tl.do(os.Rename(tl.path("app.log.1.gz"), tl.path(name)))
				}
				tl.start().wantsOnly()
				tl.stop()
				tl.wantsLostAtStop(true, 0)
			})
		}
	}
}

func TestUnreadLinesThatAMoveLeftBehindAreReported(t *testing.T) {
	tl := newTail(t, `.*\.log`)
	text := textOf(numbered(0, 300))
	tl.write("app.log", text+"half")
	tl.start().wants(numbered(0, 300)...)
	tl.stop()
	tl.moveDir()
	tl.do(os.Truncate(tl.path("app.log"), int64(len(text))))
	tl.start().out.WaitRecords(t, 1)
	tl.wantsLost(1)
}

func TestAFileThatWasReadRawIsReportedIfAnotherTakesItsName(t *testing.T) {
	tl := readRaw(t, 300)
	tl.moveDir()
	tl.do(os.WriteFile(tl.path("app.log.1.gz"), []byte(tl.gzipped("other\n")), 0o644))
	tl.start().wantsOnly("other")
	tl.wantsLost(1)
}
