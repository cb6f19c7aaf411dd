package taildir_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/taildir"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// numbered is the lines from first up to end.
func numbered(first, end int) (bodies []string) {
	for i := first; i < end; i++ {
		bodies = append(bodies, sourcetest.Line(i))
	}
	return bodies
}

func textOf(bodies []string) string { return strings.Join(bodies, "\n") + "\n" }

func (tl *tail) gzipped(text string) string {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, err := z.Write([]byte(text))
	tl.do(err)
	tl.do(z.Close())
	return b.String()
}

func (tl *tail) read(name string) string {
	text, err := os.ReadFile(tl.path(name))
	tl.do(err)
	return string(text)
}

// wantsOnly is wantsNoMore for sources that need several looks to settle a file: it
// restarts the source too, and nothing may come again.
func (tl *tail) wantsOnly(bodies ...string) {
	tl.t.Helper()
	tl.wants(bodies...)
	tl.wantsNoMore(bodies...)
	tl.restart().wantsNoMore()
}

func TestTaildirReadsOfACopyOnlyWhatItHasNotRead(t *testing.T) {
	for _, pattern := range []string{`.*\.log`, `.*\.log.*`} {
		for _, name := range []string{"app.log.1", "app.log-20260101.gz"} {
			for _, when := range []string{"stopped", "blocked"} {
				t.Run(fmt.Sprint(pattern, " ", name, " ", when), func(t *testing.T) {
					t.Parallel()
					tl := newTail(t, pattern, "copyTruncate", "true", "batchSize", "10")
					tl.write("app.log", textOf(numbered(0, 100)))
					tl.start().wants(numbered(0, 100)...)
					first := 0
					if when == "stopped" {
						tl.stop()
						first = 100
					}
					tl.out.SetFull(true)
					tl.write("app.log", textOf(numbered(100, 2000)))
					if when == "blocked" {
						tl.out.WaitBlocked(t)
					}
					text := tl.read("app.log")
					if filepath.Ext(name) == ".gz" {
						text = tl.gzipped(text)
					}
					tl.write(name, text)
					tl.do(os.Truncate(tl.path("app.log"), 0))
					tl.write("app.log", textOf(numbered(2000, 2010)))
					if tl.out.SetFull(false); when == "stopped" {
						tl.start()
					}
					tl.wantsOnly(numbered(first, 2010)...)
				})
			}
		}
	}
}

func TestTaildirWaitsWithACopyUntilItsOriginalIsTruncated(t *testing.T) {
	tl := newTail(t, `.*\.log.*`, "copyTruncate", "true")
	text := textOf(numbered(0, 200))
	tl.write("app.log", text)
	tl.start().wants(numbered(0, 200)...)
	tl.write("app.log.1", text[:500]) // half-written
	tl.wantsNoMore(numbered(0, 200)...)
	tl.write("app.log.1", text[500:])
	tl.restart().wantsNoMore()
	tl.write("app.log", "after the copy\n") // so the copy is shorter than what was read
	tl.wants("the end", "after the copy")
	tl.do(os.Truncate(tl.path("app.log"), 0))
	tl.write("app.log", "new\n")
	tl.wantsOnly("the end", "after the copy", "new")
}

func TestTaildirTakesNoOtherFileForACopy(t *testing.T) {
	tier.Medium(t)
	tl := newTail(t, `.*\.log.*`, "copyTruncate", "true")
	header := strings.Repeat("h", 2000)
	tl.write("app.log", header+"\na\n")
	tl.start().wants(header, "a")
	tl.write("other.log", header+"\na\n")
	tl.wants(header, "a", header, "a")
	tl.write("app.log.2", header+"\nb\n")
	tl.wants(header, "a", header, "a", header, "b")
}

func TestTaildirEndsBatchesOfACopyWhereAnotherChannelIs(t *testing.T) {
	tl := newTail(t, `app\.log`, "copyTruncate", "true", "batchSize", "3")
	tl.write("app.log", textOf(numbered(0, 10)))
	tl.start().wants(numbered(0, 10)...)
	tl.crash(0)
	behind, ahead := tl.out.Batches()[0].At, tl.out.Batches()[2].At
	tl.env.Checkpoints[behind.Stream] = []api.Checkpoint{behind, ahead}
	tl.write("app.log.1", tl.read("app.log"))
	tl.do(os.Truncate(tl.path("app.log"), 0))
	tl.settings["batchSize"] = "100"
	tl.start().wants(numbered(3, 10)...)
	if b := tl.out.Batches()[0]; b.At.Stream != ahead.Stream || b.At.Pos != ahead.Pos {
		t.Errorf("the first batch ends at %s %d, which the channel at %d cannot skip", b.At.Stream, b.At.Pos, ahead.Pos)
	}
}

func TestTaildirSkipsCompressedFilesIfTold(t *testing.T) {
	tl := newTail(t, `.*\.log.*`, "gzipFiles", "skip")
	tl.write("a.log.1.gz", tl.gzipped(strings.Repeat("\n", 10)+"old\n")+"\n")
	tl.start().wantsNoMore()
}

func TestTaildirReadsACompressedFileOnceItIsComplete(t *testing.T) {
	tier.Medium(t)
	tl := newTail(t, `.*\.log.*`, "gzipFiles", "read", "batchSize", "2")
	packed := tl.gzipped("a\nb\nc\nd\nno newline")
	for n := range len(packed) {
		tl.write(fmt.Sprintf("part%d.log.gz", n), packed[:n])
	}
	tl.start().wantsNoMore()
	tl.write("part20.log.gz", packed[20:])
	tl.wants("the end", "a", "b", "c", "d", "no newline")
	tl.crash(2)
	tl.start().wantsOnly("c", "d", "no newline")
}

func TestTaildirReportsADamagedCompressedFileAndReadsOthers(t *testing.T) {
	tl := newTail(t, `.*\.log.*`, "gzipFiles", "read")
	packed := []byte(tl.gzipped(textOf(numbered(0, 10))))
	packed[len(packed)-6]++ // the checksum
	tl.write("a.log.gz", string(packed))
	tl.do(os.Chtimes(tl.path("a.log.gz"), time.Time{}, time.Now().Add(-time.Hour)))
	tl.start().wantsNoMore()
	if p := tl.src.(api.ProblemReporter).Problem(); p == nil || !strings.Contains(p.Reason, "a.log.gz is not a complete gzip file") {
		t.Errorf("the problem is %v", p)
	}
}

func TestTaildirSkipsToTheEndOfCompressedFiles(t *testing.T) {
	tl := newTail(t, `.*\.log.*`, "gzipFiles", "read", "skipToEnd", "true")
	tl.write("a.log.gz", tl.gzipped(textOf(numbered(0, 1000))))
	tl.start().out.Wait(t, "its position", func() bool { return len(tl.out.Batches()) > 0 })
	tl.wantsOnly()
}

func TestTaildirDoesNotReadAgainWhatItReadBeforeCompression(t *testing.T) {
	for _, when := range []string{"running", "stopped", "closed"} {
		t.Run(when, func(t *testing.T) {
			t.Parallel()
			tl := newTail(t, `.*\.log.*`, "gzipFiles", "read")
			if when == "closed" {
				tl.settings["idleTimeout"] = "0"
			}
			tl.write("app.log", "a\n")
			tl.start().wants("a")
			want := []string{"a", "b"}
			if when == "stopped" {
				tl.stop()
				want = want[1:]
			}
			tl.write("app.log", "b\n")
			tl.write("app.log.1.gz", tl.gzipped(tl.read("app.log")))
			tl.do(os.Remove(tl.path("app.log")))
			if when == "stopped" {
				tl.start()
			}
			tl.wantsOnly(want...)
		})
	}
}

// Real logrotate rotates a log of multiline events in each of its ways, while the source
// runs, is blocked, or crashes with only some of its batches stored.
func TestTaildirLosesAndRepeatsNothingUnderLogrotate(t *testing.T) {
	underLogrotate(t, func(t *testing.T, directives string, w logWriter, rnd *rand.Rand) {
		tl := newTail(t, `app\.log.*`, joining("batchSize", fmt.Sprint(1+rnd.IntN(50)), "idleTimeout", fmt.Sprint(20+rnd.IntN(200)))...)
		tl.logrotateAtRandom(directives, w, rnd, 2)
	})
}

func underLogrotate(t *testing.T, run func(t *testing.T, directives string, w logWriter, rnd *rand.Rand)) {
	tier.Long(t)
	if _, err := exec.LookPath("logrotate"); err != nil {
		t.Skip("needs logrotate on the PATH")
	}
	for _, directives := range []string{
		"copytruncate", "copytruncate compress", "copytruncate compress delaycompress",
		"create compress", "create compress delaycompress",
	} {
		for _, w := range logWriters {
			if w.keepsOffset && strings.HasPrefix(directives, "create") {
				continue
			}
			seed := rand.Uint64()
			t.Run(fmt.Sprintf("%s, %s, seed %d", directives, w.name, seed), func(t *testing.T) {
				t.Parallel()
				run(t, directives, w, rand.New(rand.NewPCG(seed, 0)))
			})
		}
	}
}

func (tl *tail) logrotateAtRandom(directives string, w logWriter, rnd *rand.Rand, moreLinesMax int) {
	t := tl.t
	defer tl.wantsLost(0)
	conf := filepath.Join(t.TempDir(), "conf")
	tl.do(os.WriteFile(conf, fmt.Appendf(nil, "%s {\nrotate 100\n%s\n}\n", tl.path("app.log"), strings.ReplaceAll(directives, " ", "\n")), 0o644))
	var written, kept []string
	write := func() {
		from := len(written)
		for _, line := range numbered(from, from+1+rnd.IntN(200)) {
			written = append(written, line+strings.Repeat("\n\tat x", rnd.IntN(moreLinesMax+1)))
		}
		written = append(written[:from], w.write(tl, written[from:]...)...)
	}
	rotate := func() {
		if text, err := exec.Command("logrotate", "-f", "-s", conf+".state", conf).CombinedOutput(); err != nil {
			t.Fatalf("logrotate: %v: %s", err, text)
		}
	}
	defer func() {
		if got := append(kept, tl.out.Bodies()...); t.Failed() {
			t.Logf("missing: %q", slices.DeleteFunc(written, func(body string) bool { return slices.Contains(got, body) }))
		}
	}()
	write()
	tl.do(tl.start().src.(api.ReadyWaiter).WaitReady(t.Context()))
	for range 40 {
		switch rnd.IntN(8) {
		case 0, 1:
			rotate()
		case 2:
			tl.run.Stop()
			kept = append(kept, tl.crash(rnd.IntN(len(tl.out.Batches())+1))...)
			for range rnd.IntN(3) {
				write()
				rotate()
			}
			tl.start()
		case 3:
			tl.out.SetFull(true)
			write()
		case 4:
			tl.out.SetFull(false)
			tl.out.WaitRecords(t, len(written)-len(kept)-1)
		default:
			write()
		}
	}
	tl.out.SetFull(false)
	tl.out.WaitRecords(t, len(written)-len(kept))
	tl.run.Stop()
	kept = append(kept, tl.crash(len(tl.out.Batches()))...)
	written = append(written, w.write(tl, "the end")...)
	slices.Sort(written)
	tl.start().out.Wait(t, "the end", func() bool { return slices.Contains(tl.out.Bodies(), "the end") })
	got := slices.Sorted(slices.Values(append(kept, tl.out.Bodies()...)))
	for i := range max(len(got), len(written)) {
		if i >= len(got) || i >= len(written) || got[i] != written[i] {
			t.Fatalf("event %d of %d: got %q of %d", i, len(written), got[min(i, len(got)-1)], len(got))
		}
	}
}

func TestTaildirRecognizesACopyByACheckpointOfAnOlderVersion(t *testing.T) {
	tl := newTail(t, `app\.log`)
	tl.write("app.log", "a\n")
	tl.start().wants("a")
	tl.stop()
	for _, at := range tl.env.Checkpoints {
		old, _, found := bytes.Cut(at[0].Data, []byte(`,"tail":`))
		if !found {
			t.Fatalf("no tail in %s", at[0].Data)
		}
		at[0].Data = append(old, '}')
	}
	tl.write("app.log.1", "a\nb\n")
	tl.do(os.WriteFile(tl.path("app.log"), []byte("c\n"), 0o644))
	tl.settings["copyTruncate"] = "true"
	tl.start().wants("b", "c")
}

func TestLogsWithTheSameTextArriveWholeWhateverTheirNames(t *testing.T) {
	tier.Medium(t)
	tl := newTail(t, `.*\.log`)
	lines := numbered(0, 1000)
	tl.write("app.log", textOf(lines))
	tl.start().wants(lines...)
	tl.write("app-worker.log", textOf(lines))
	tl.wants(slices.Repeat(lines, 2)...)
	for _, name := range []string{"app.log", "app-worker.log"} {
		tl.do(os.WriteFile(tl.path(name), []byte(name+"\n"), 0o644))
	}
	tl.out.WaitRecords(t, 2*len(lines)+2)
	tl.writeAt("staged", textOf(lines), time.Now())
	tl.do(os.Rename(tl.path("staged"), tl.path("next-job.log")))
	tl.out.WaitRecords(t, 3*len(lines)+2)
}

func TestAnEarlierLogArrivesAlthoughTheLiveOneBeginsWithItsText(t *testing.T) {
	tl := newTail(t, `.*\.log.*`)
	tl.writeAt("app.log.1", "started\n", time.Now().Add(-time.Hour))
	tl.write("app.log", "started\none\n")
	if taildir.BirthAt(tl.dir) == 0 {
		t.Skip("the file system has no creation times")
	}
	tl.start().wantsOnly("started", "started", "one")
}

func TestTheLinesOfACopyThatDoesNotMatchNameTheirLog(t *testing.T) {
	tl := newTail(t, `.*\.log`, joining("fileHeader", "true", "idleTimeout", "20")...)
	tl.write("app.log", "one\n")
	tl.start().wants("one")
	tl.stop()
	tl.write("app.log", "two\n")
	tl.rotate("copytruncate", "app.log.1")
	tl.start().wants("two")
	if got := tl.out.Records()[0].Headers["file"]; got != tl.path("app.log") {
		t.Errorf("the file header is %s", got)
	}
}

func TestLinesOfAStopAreFoundInALogThatWasMovedOneDirectoryDown(t *testing.T) {
	tl := newTail(t, `.*\.log`)
	tl.write("app.log", "one\n")
	tl.start().wants("one")
	tl.stop()
	tl.write("app.log", "two\n")
	tl.archive("app.log", "old/app.log.1.gz")
	tl.start().wantsOnly("two")
}

func TestAFileInAFormatThatCannotBeReadIsAProblemAndNoLines(t *testing.T) {
	tl := newTail(t, `.*\.log.*`)
	tl.writeAt("app.log.1.Z", "\x1f\x9d\x90\n", time.Now().Add(-time.Hour))
	tl.start().wantsNoMore()
	if p := tl.src.(api.ProblemReporter).Problem(); p == nil || !strings.Contains(p.Reason, "app.log.1.Z") {
		t.Errorf("the problem is %v", p)
	}
}
