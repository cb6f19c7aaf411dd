package file_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file/backendtest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestARepackSurvivesACrashOrFailureAtAnyCall(t *testing.T) {
	tier.Long(t)
	t.Run("hdfs", func(t *testing.T) { backendtest.RepackAtEveryCall(t, localDestination, "hdfs", false) })
	t.Run("file_roll", func(t *testing.T) { backendtest.RepackAtEveryCall(t, localDestination, "file_roll", true) })
}

func accessLog(lines int) (log []string) {
	for i := range lines {
		log = append(log, fmt.Sprintf(`10.0.0.%d - - "GET /items/%d HTTP/1.1" 200 %d "Mozilla/5.0 (X11; Linux x86_64)"`, i%251, i*i%9973, i%613))
	}
	return log
}

func oneFileTexts(dir string, f hdfsFormat) map[string]string {
	texts := hdfsTexts("file://"+dir, f.fileType, f.codec, f.write, f.serializer)
	texts["hdfs.rollCount"] = "0"
	return texts
}

var gzipStream = hdfsFormat{fileType: "CompressedStream", codec: "gzip"}

func (w *world) writeInBatches(t *testing.T, s api.Sink, lines []string, batchSize int) {
	t.Helper()
	for batch := range slices.Chunk(lines, batchSize) {
		deliver(t, s, batch...)
	}
	w.commit(t, s)
}

func onlyFile(t *testing.T, dir string) (name string, content []byte) {
	t.Helper()
	all := names(t, dir)
	if len(all) != 1 {
		t.Fatalf("found %q, want one file", all)
	}
	content, err := os.ReadFile(filepath.Join(dir, all[0]))
	if err != nil {
		t.Fatal(err)
	}
	return all[0], content
}

func closeToOneFile(t *testing.T, s api.Sink, dir string) (name string, content []byte) {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	return onlyFile(t, dir)
}

func TestATrickleIsPublishedUnderItsNameAndAsSmallAsOneBatch(t *testing.T) {
	lines := accessLog(40)
	for _, f := range hdfsFormats {
		synctest.Test(t, func(t *testing.T) {
			size := func(batchSize int) int {
				w, dir := &world{}, t.TempDir()
				s := makeSink(t, "hdfs", oneFileTexts(dir, f), w.env(true))
				w.writeInBatches(t, s, lines, batchSize)
				inUse, _ := onlyFile(t, dir)
				name, content := closeToOneFile(t, s, dir)
				if got := f.read(t, content); name+".tmp" != inUse || !slices.Equal(got, lines) || len(w.state) > 0 {
					t.Errorf("%s: %s became %s with %d of %d lines; state %q", f.name, inUse, name, len(got), len(lines), w.state)
				}
				return len(content)
			}
			if trickled, atOnce := size(1), size(len(lines)); trickled > atOnce*105/100 {
				t.Errorf("%s: %d bytes from single events, and %d from one batch", f.name, trickled, atOnce)
			}
		})
	}
}

func TestARepackKeepsTheModeAndIsNoConversionToAnEarlierRelease(t *testing.T) {
	w, dir := &world{}, t.TempDir()
	env := w.env(true)
	env.Keep = func(_ context.Context, state api.State) error {
		if bytes.Contains(state["file/0"], []byte(`"output"`)) {
			t.Errorf("an earlier release would remove this file: %s", state["file/0"])
		}
		w.merge(state)
		return nil
	}
	s := makeSink(t, "hdfs", oneFileTexts(dir, gzipStream), env)
	w.writeInBatches(t, s, accessLog(10), 1)
	inUse, written := onlyFile(t, dir)
	if err := os.Chmod(filepath.Join(dir, inUse), 0o600); err != nil {
		t.Fatal(err)
	}
	name, published := closeToOneFile(t, s, dir)
	info, err := os.Stat(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	if len(published) >= len(written) || info.Mode() != 0o600 {
		t.Errorf("%d bytes with mode 600 became %d with %o", len(written), len(published), info.Mode())
	}
}

func TestAFileIsWrittenOnceUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, dir := &world{}, t.TempDir()
		s := makeSink(t, "hdfs", oneFileTexts(dir, hdfsFormat{fileType: "CompressedStream", codec: "snappy"}), w.env(true))
		w.writeInBatches(t, s, accessLog(30_000), s.(api.Sized).Most(100))
		_, written := onlyFile(t, dir)
		if _, published := closeToOneFile(t, s, dir); !bytes.Equal(published, written) {
			t.Errorf("%d bytes were written again as %d", len(written), len(published))
		}
	})
}

func TestAStopWithoutTimeForARepackPublishesTheOriginal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, dir := &world{}, t.TempDir()
		env := w.env(true)
		env.Keep = func(_ context.Context, state api.State) error {
			time.Sleep(time.Second)
			w.merge(state)
			return nil
		}
		s := makeSink(t, "hdfs", oneFileTexts(dir, gzipStream), env)
		w.writeInBatches(t, s, accessLog(10), 1)
		inUse, written := onlyFile(t, dir)
		s.(interface{ StopBy(time.Time) }).StopBy(time.Now().Add(4 * time.Second))
		if name, published := closeToOneFile(t, s, dir); name+".tmp" != inUse || !bytes.Equal(published, written) || len(w.state) > 0 {
			t.Errorf("%s of %d bytes became %s of %d; state %q", inUse, len(written), name, len(published), w.state)
		}
	})
}

// Behind a memory channel nothing comes again, so what was not committed is kept too.
func TestARepackAfterAKillKeepsAllThatCannotBeReplayed(t *testing.T) {
	for _, torn := range []bool{false, true} {
		w, dir, lines := &world{}, t.TempDir(), accessLog(10)
		s := makeSink(t, "hdfs", oneFileTexts(dir, gzipStream), w.env(false))
		w.writeInBatches(t, s, lines[:9], 1)
		deliver(t, s, lines[9])
		s.(api.Abandoner).Abandon()
		inUse, written := onlyFile(t, dir)
		if torn {
			written = written[:len(written)-3]
			if err := os.Truncate(filepath.Join(dir, inUse), int64(len(written))); err != nil {
				t.Fatal(err)
			}
		}
		// The next run has another format.
		_, published := closeToOneFile(t, makeSink(t, "hdfs", oneFileTexts(dir, hdfsFormat{}), w.env(false)), dir)
		if torn != bytes.Equal(published, written) || !torn && !slices.Equal(textLines(t, gunzip(t, published)), lines) {
			t.Errorf("torn %v: %d bytes became %d; want all lines, repacked unless torn", torn, len(written), len(published))
		}
	}
}

func TestRemovingEitherFileDuringARepackNeitherLosesNorRepeatsEvents(t *testing.T) {
	for pattern, wantFiles := range map[string]int{"[0-9]*": 0, ".sluice-repack-*": 1} {
		w, dir, lines := &world{}, t.TempDir(), accessLog(10)
		env := w.env(true)
		env.Keep = func(_ context.Context, state api.State) error {
			w.merge(state)
			if found, _ := filepath.Glob(filepath.Join(dir, pattern)); len(found) > 0 && strings.Contains(string(state["file/0"]), `"repacked"`) {
				return os.Remove(found[0])
			}
			return nil
		}
		s := makeSink(t, "file_roll", map[string]string{"sink.directory": dir, "sink.serializer": "avro_event"}, env)
		w.writeInBatches(t, s, lines, 1)
		if err := s.Close(); err != nil || len(names(t, dir)) != wantFiles {
			t.Fatalf("after the removal of %s: %v and %q, want %d files", pattern, err, names(t, dir), wantFiles)
		}
		if wantFiles > 0 {
			if _, content := onlyFile(t, dir); !slices.Equal(avroBodies(t, content), lines) {
				t.Errorf("after the removal of %s, lines are missing", pattern)
			}
		}
	}
}

// A store may still carry out an earlier run's request to remove its copy, so no name is used twice.
func TestKillsJustAfterACopyIsCreatedLeaveNoCopyAndReuseNoName(t *testing.T) {
	w, dir := &world{}, t.TempDir()
	copies := func() []string {
		found, _ := filepath.Glob(filepath.Join(dir, ".sluice-repack-*"))
		return found
	}
	var names []string
	for run := range 3 {
		env := w.env(true)
		env.Keep = func(_ context.Context, state api.State) error {
			if len(copies()) > 0 {
				return errors.New("the run has ended")
			}
			w.merge(state)
			return nil
		}
		s := makeSink(t, "hdfs", oneFileTexts(dir, gzipStream), env)
		if run == 0 {
			w.writeInBatches(t, s, accessLog(10), 1)
		}
		err := s.Close()
		left := copies()
		if err == nil || len(left) != 1 || slices.Contains(names, left[0]) {
			t.Fatalf("run %d after the copies %q: error %v, copies %q, want one with a new name", run, names, err, left)
		}
		names = append(names, left[0])
	}
	closeToOneFile(t, makeSink(t, "hdfs", oneFileTexts(dir, gzipStream), w.env(true)), dir)
	if left := copies(); len(left) > 0 {
		t.Errorf("%q are left", left)
	}
}

func TestAKillLeavesNoEmptyFileUnderItsFinalName(t *testing.T) {
	w, dir := &world{}, t.TempDir()
	texts := oneFileTexts(dir, gzipStream)
	texts["hdfs.emptyInUseSuffix"] = "true"
	s := makeSink(t, "hdfs", texts, w.env(true))
	deliver(t, s, "never committed")
	s.(api.Abandoner).Abandon()
	onlyFile(t, dir)

	s = makeSink(t, "hdfs", texts, w.env(true))
	w.writeInBatches(t, s, []string{"again"}, 1)
	if _, content := closeToOneFile(t, s, dir); !slices.Equal(textLines(t, gunzip(t, content)), []string{"again"}) {
		t.Errorf("got %q, want the one committed event", textLines(t, gunzip(t, content)))
	}
}
