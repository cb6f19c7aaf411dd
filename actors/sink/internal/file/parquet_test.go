package file_test

import (
	"bytes"
	"compress/bzip2"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/backendtest"
	"github.com/sluicehq/sluice/actors/sink/internal/file/local"
	"github.com/sluicehq/sluice/internal/testing/parquettest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestParquetFilesHoldEveryRowOnceAfterACrashAtAnyCall(t *testing.T) {
	tier.Slow(t)
	t.Run("local", func(t *testing.T) { backendtest.ParquetCrashAtEveryCall(t, localDestination, "hdfs") })
	t.Run("object store", func(t *testing.T) { backendtest.ParquetCrashAtEveryCall(t, objectDestination, "hdfs") })
	t.Run("file_roll", func(t *testing.T) { backendtest.ParquetCrashAtEveryCall(t, objectDestination, "file_roll") })
}

// Reread has to publish: the parts of an upload cannot be read.
func (b *objectBackend) Reread(_ context.Context, rec file.Record) (io.ReadCloser, error) {
	if err := b.Publish(rec); err != nil {
		return nil, err
	}
	o, _, err := b.client.get(finalKey(rec))
	return io.NopCloser(bytes.NewReader(o.data)), err
}

func (b *objectBackend) Remove(rec file.Record) error {
	return errors.Join(b.Discard(rec), b.client.deleteObjects([]string{finalKey(rec)}))
}

func parquetSettings(dir string, more map[string]string) topologies.Settings {
	properties := map[string]string{
		"hdfs.path": "file://" + dir, "hdfs.rollCount": "2", "hdfs.rollInterval": "0", "serializer": "parquet",
		"serializer.schema": `{"type":"record","name":"Line","fields":[{"name":"line","type":"string"}]}`,
	}
	maps.Copy(properties, more)
	maps.DeleteFunc(properties, func(_, value string) bool { return value == "-" })
	return topologies.SettingsOf(kinds.Sink, "hdfs", properties)
}

// parquetLines are the rows of the published files in dir.
func parquetLines(t *testing.T, dir string) (lines []string) {
	names, _ := filepath.Glob(filepath.Join(dir, "*.parquet"))
	for _, name := range names {
		content, err := os.ReadFile(name)
		if err != nil || !regexp.MustCompile(`/FlumeData\.\d+-\w{8}\.parquet$`).MatchString(name) {
			t.Errorf("file %s: error %v", name, err)
		}
		lines = append(lines, parquettest.Read(t, content).Columns["line"].Strings()...)
	}
	return lines
}

func TestAnEventThatDoesNotFitTheParquetSchemaIsADeadLetterAlsoInCompatMode(t *testing.T) {
	w, dir := &world{}, t.TempDir()
	env := w.env(true)
	var reasons []string
	env.Compat, env.DeadLetter = true, func(_ *record.Slab, _ int, code, reason string) { reasons = append(reasons, code+": "+reason) }
	s, err := file.HDFS(local.Open)(parquetSettings(dir, nil), env)
	if err != nil {
		t.Fatal(err)
	}
	deliver(t, s, `{"line":1}`, `{"line":"a"}`, `{"line":"b"}`, `{}`)
	w.commit(t, s)
	want := []string{"serialize: field line: want a string, got the number 1", "serialize: field line: it is missing, and has no default"}
	if err := s.Close(); err != nil || !slices.Equal(reasons, want) || !slices.Equal(parquetLines(t, dir), []string{"a", "b"}) || len(listing(t, dir)) != 1 {
		t.Errorf("error %v, dead letters %q, files %q", err, reasons, listing(t, dir))
	}
}

// gatedReads is a local backend whose Reread asks gate first.
type gatedReads struct {
	file.Backend
	file.Rereader
	gate func(context.Context) error
}

func (b gatedReads) Reread(ctx context.Context, rec file.Record) (io.ReadCloser, error) {
	if err := b.gate(ctx); err != nil {
		return nil, err
	}
	return b.Rereader.Reread(ctx, rec)
}

func gatedParquetSink(t *testing.T, w *world, dir string, gate func(context.Context) error) api.Sink {
	s, err := file.HDFS(func(at file.Location) (file.Backend, error) {
		b, err := local.Open(at)
		return gatedReads{b, b.(file.Rereader), gate}, err
	})(parquetSettings(dir, map[string]string{"serializer.compression": "snappy"}), w.env(true)) // pooled zstd encoders cannot enter a synctest bubble
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestAFailedConversionIsReportedAndRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, dir := &world{}, t.TempDir()
		var repaired atomic.Bool
		s := gatedParquetSink(t, w, dir, func(context.Context) error {
			if repaired.Load() {
				return nil
			}
			return errors.New("no live replica")
		})
		deliver(t, s, `{"line":"a"}`, `{"line":"b"}`, `{"line":"c"}`)
		w.commit(t, s)
		synctest.Wait()
		if p := s.(api.ProblemReporter).Problem(); p == nil || !strings.Contains(p.Reason, "no live replica") || len(listing(t, dir)) != 2 {
			t.Errorf("problem %v and files %q, want the cause and two row files", p, listing(t, dir))
		}
		repaired.Store(true)
		time.Sleep(181 * time.Second)
		synctest.Wait()
		if p := s.(api.ProblemReporter).Problem(); p != nil || !slices.Equal(parquetLines(t, dir), []string{"a", "b"}) {
			t.Errorf("after hdfs.retryInterval: problem %v, files %q", p, listing(t, dir))
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
}

func TestASlowConversionBlocksNeitherCommitsNorTheStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, dir := &world{}, t.TempDir()
		s := gatedParquetSink(t, w, dir, func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		})
		for _, line := range []string{"a", "b", "c", "d"} {
			deliver(t, s, `{"line":"`+line+`"}`)
			w.commit(t, s)
			synctest.Wait()
		}
		if err := s.Close(); err != nil || parquetLines(t, dir) != nil {
			t.Fatalf("close: error %v, files %q", err, listing(t, dir))
		}
		err := gatedParquetSink(t, w, dir, func(context.Context) error { return nil }).Close()
		if got := slices.Sorted(slices.Values(parquetLines(t, dir))); err != nil || !slices.Equal(got, []string{"a", "b", "c", "d"}) || len(listing(t, dir)) != 2 {
			t.Errorf("next run: error %v, rows %q, files %q", err, got, listing(t, dir))
		}
	})
}

func TestOnlyEmptyRowFilesOfOtherRunsAreRemoved(t *testing.T) {
	dir, old := t.TempDir(), time.Now().Add(-time.Hour)
	for name, content := range map[string]string{
		".a.1-abcdefgh.parquet.rows.tmp": "", ".a.1-abcdefgh.parquet.ijklmnop.tmp": "", ".a.2-abcdefgh.parquet.rows.tmp": "Obj", ".other.tmp": "",
	} {
		name = filepath.Join(dir, name)
		if err := errors.Join(os.WriteFile(name, []byte(content), 0o600), os.Chtimes(name, old, old)); err != nil {
			t.Fatal(err)
		}
	}
	s, err := file.HDFS(local.Open)(parquetSettings(dir, nil), (&world{}).env(true))
	if err != nil {
		t.Fatal(err)
	}
	file.WaitForOrphans(s)
	if err := s.Close(); err != nil || !slices.Equal(listing(t, dir), []string{".a.2-abcdefgh.parquet.rows.tmp:3", ".other.tmp:0"}) {
		t.Errorf("error %v, files %q", err, listing(t, dir))
	}
}

func TestABzip2FileIsOneStreamOfWhatWasCommittedBeforeACrash(t *testing.T) {
	w, dir := &world{}, t.TempDir()
	open := func() api.Sink {
		s, err := file.HDFS(local.Open)(topologies.SettingsOf(kinds.Sink, "hdfs", map[string]string{
			"hdfs.path": "file://" + dir, "hdfs.fileType": "CompressedStream", "hdfs.codeC": "bzip2",
		}), w.env(true))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	s := open()
	for _, line := range []string{"one", "two"} {
		deliver(t, s, line)
		w.commit(t, s)
	}
	deliver(t, s, "not committed")
	s.(api.Abandoner).Abandon()
	err := open().Close()
	names, _ := filepath.Glob(filepath.Join(dir, "FlumeData.*.bz2"))
	if err != nil || len(names) != 1 || len(listing(t, dir)) != 1 {
		t.Fatalf("error %v, files %q", err, listing(t, dir))
	}
	packed, _ := os.ReadFile(names[0])
	if text, err := io.ReadAll(bzip2.NewReader(bytes.NewReader(packed))); err != nil || string(text) != "one\ntwo\n" || bytes.Count(packed, []byte("BZh")) != 1 {
		t.Errorf("%q holds %q, error %v", packed, text, err)
	}
}

func TestParquetSettingsAreChecked(t *testing.T) {
	for _, c := range [][3]string{
		{"serializer.schema", "", "set either schema or schemaFile"},
		{"serializer.schemaFile", "a.avsc", "set either schema or schemaFile"},
		{"serializer.schema", `"int"`, "must be a record"},
		{"serializer.headerColumns", "pod Unknown", "would repeat the column _Unknown"},
		{"hdfs.filePrefix", "%{body.a[}", "is not a field path"},
		{"timeField", "a[b", "is not a field path"},
		{"serializer.compression", "gzip", "zstd, snappy"},
		{"hdfs.fileType", "SequenceFile", "use DataStream"},
		{"hdfs.codeC", "snappy", "set serializer.compression"},
	} {
		env := (&world{}).env(true)
		env.ValidateOnly = true
		if _, err := file.HDFS(local.Open)(parquetSettings("/data", map[string]string{c[0]: c[1]}), env); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%s = %s: error %v, want %s", c[0], c[1], err, c[2])
		}
	}
}
