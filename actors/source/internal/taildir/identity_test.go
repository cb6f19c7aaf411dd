package taildir_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/kindtest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// overwrite replaces the content in place, so that the file is never seen shorter.
func (tl *tail) overwrite(name, text string) {
	tl.t.Helper()
	f, err := os.OpenFile(tl.path(name), os.O_WRONLY, 0)
	tl.do(err)
	_, err = f.WriteString(text)
	tl.do(err)
	tl.do(f.Close())
}

// renumber makes the stored checkpoints look as if they were from before a reboot.
func (tl *tail) renumber(inodes bool) {
	before := map[string][]api.Checkpoint{}
	for stream, at := range tl.env.Checkpoints {
		parts := strings.Split(stream, ":")
		parts[0] = "fffe"
		if inodes {
			parts[1] = "9" + parts[1]
		}
		at[0].Stream = strings.Join(parts, ":")
		before[at[0].Stream] = at
	}
	tl.env.Checkpoints = before
	tl.do(os.Remove(tl.settings["positionFile"]))
	tl.do(os.RemoveAll(tl.env.Dir)) // or that would be an operator's request to read again
}

func TestTaildirNoticesARewrittenFileWithTheSameLongHeader(t *testing.T) {
	for _, length := range []int{1300, 100_000} {
		for _, down := range []bool{false, true} {
			header := strings.Repeat("h", length)
			tl := newTail(t, ".*log", "batchSize", "1")
			tl.write("a.log", header+"\nold 1\nsame\n")
			tl.start()
			want := []string{header, "old 1", "same"}
			tl.wants(want...)
			if down {
				tl.stop()
				want = nil
			}
			tl.overwrite("a.log", header+"\nnew 1\nsame\nnew 2\n")
			if down {
				tl.start()
			}
			tl.wants(append(want, header, "new 1", "same", "new 2")...)
			tl.restart()
			tl.wantsNoMore()
			tl.stop()
		}
	}
}

func TestTaildirNoticesARewriteBetweenEqualEnds(t *testing.T) {
	tier.Long(t)
	head, end := strings.Repeat("h", 2000), strings.Repeat("e", 30_000)
	for _, when := range []string{"running", "stopped", "renumbered"} {
		for _, copies := range []string{"false", "true"} {
			t.Run(when+" copyTruncate="+copies, func(t *testing.T) {
				tl := newTail(t, ".*log", "batchSize", "1").withCopies(copies)
				tl.write("a.log", head+"\nold\n"+end+"\n")
				tl.start()
				want := []string{head, "old", end}
				tl.wants(want...)
				if when != "running" {
					want = nil
					tl.stop()
				}
				if when == "renumbered" {
					tl.renumber(true)
				}
				tl.overwrite("a.log", head+"\nnew\n")
				if when != "running" {
					tl.start()
				}
				tl.wants(append(want, head, "new", end)...)
				tl.restart()
				tl.wantsNoMore()
				tl.stop()
			})
		}
	}
}

func TestTaildirNoticesARewriteWhileTheChannelIsFull(t *testing.T) {
	header, old, fresh := strings.Repeat("h", 2000)+"\n", "", ""
	for i := range 20 {
		old, fresh = old+fmt.Sprintf("old %02d\n", i), fresh+fmt.Sprintf("new %02d\n", i)
	}
	tl := newTail(t, ".*log", "batchSize", "2").start()
	tl.out.SetFull(true)
	tl.write("a.log", header+old)
	tl.out.WaitBlocked(t)
	tl.overwrite("a.log", header+fresh+"last\n")
	tl.out.SetFull(false)
	tl.out.Wait(t, "the last line", func() bool { return slices.Contains(tl.out.Bodies(), "last") })
	if got := strings.Join(tl.out.Bodies(), "\n"); !strings.HasSuffix(got, header+fresh+"last") {
		t.Errorf("the new content is not whole: %q", strings.ReplaceAll(got, header, "HEADER\n"))
	}
}

// The channel that is further on would skip what it takes for old lines.
func TestTaildirComparesAFileWithThePositionOfEveryChannel(t *testing.T) {
	header := strings.Repeat("h", 2000)
	tl := newTail(t, ".*log", "batchSize", "1")
	tl.write("a.log", header+"\nold\n")
	tl.start()
	tl.wants(header, "old")
	tl.stop()
	b := tl.out.Batches()
	tl.env.Checkpoints = map[string][]api.Checkpoint{b[0].At.Stream: {b[0].At, b[1].At}}
	tl.overwrite("a.log", header+"\nnew\n")
	tl.start()
	tl.wants(header, "new")
}

func TestTaildirNoticesARewriteBehindAPositionOfFlume(t *testing.T) {
	header := strings.Repeat("h", 2000)
	tl := newTail(t, ".*log")
	tl.write("a.log", header+"\nold\n")
	text := fmt.Sprintf(`[{"inode":%d,"pos":2005,"file":%q}]`, inode(t, tl.path("a.log")), tl.path("a.log"))
	tl.do(os.WriteFile(tl.settings["positionFile"], []byte(text), 0o644))
	tl.start()
	tl.wantsNoMore()
	tl.stop()
	tl.overwrite("a.log", header+"\nnew\nmore\n")
	tl.start()
	tl.wants(header, "new", "more")
}

func TestTaildirGoesOnFromACheckpointWithoutTail(t *testing.T) {
	tl := newTail(t, ".*log").start()
	tl.write("a.log", "one\n")
	tl.wants("one")
	tl.stop()
	for _, at := range tl.env.Checkpoints {
		at[0].Data = regexp.MustCompile(`,"tail":\{.*?\}`).ReplaceAll(at[0].Data, nil)
	}
	tl.write("a.log", "two\n")
	tl.start()
	tl.wants("two")
}

func TestTaildirKeepsItsPlaceWhenDeviceNumbersChange(t *testing.T) {
	for name, c := range map[string]struct {
		to     string
		inodes bool
	}{
		"same name":    {"a.log", false},
		"renamed":      {"b.log", false},
		"renamed away": {"a.old", false},
		"inodes too":   {"a.log", true},
	} {
		t.Run(name, func(t *testing.T) {
			tl := newTail(t, `.*\.log`).start()
			tl.write("a.log", "one\n")
			tl.wants("one")
			tl.stop()
			tl.renumber(c.inodes)
			tl.write("a.log", "two\n")
			tl.do(os.Rename(tl.path("a.log"), tl.path(c.to)))
			tl.start()
			tl.wants("two")
			tl.restart()
			tl.wantsNoMore()
		})
	}
}

func TestTaildirKeepsFlumesPositionsOfFilesThatHadNoTurnYet(t *testing.T) {
	tl := newTail(t, ".*log", "batchSize", "1")
	var entries []string
	for i, name := range []string{"a.log", "b.log"} {
		tl.write(name, "1\n2\n3\n4\n5\n6\n7\n8\n")
		kindtest.SetTime(t, tl.path(name), i)
		entries = append(entries, fmt.Sprintf(`{"inode":%d,"pos":2,"file":%q}`, inode(t, tl.path(name)), tl.path(name)))
	}
	want := "[" + strings.Join(entries, ",") + "]"
	tl.do(os.WriteFile(tl.settings["positionFile"], []byte(want), 0o644))

	tl.do(os.Rename(tl.dir, tl.dir+".unmounted"))
	if err := tl.start().run.Wait(); err == nil {
		t.Fatal("it ran without its directory")
	}
	if got, _ := tl.positions(); got != want {
		t.Fatalf("after a start that failed the position file is %s, want %s", got, want)
	}
	tl.do(os.Rename(tl.dir+".unmounted", tl.dir))

	tl.start()
	tl.out.WaitRecords(t, 1)
	tl.run.Stop()
	if got, _ := tl.positions(); got != want {
		t.Errorf("with nothing settled the position file is %s, want %s", got, want)
	}
}
