package backendtest

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/backoff"
)

// RecoverFromOldRecords checks that the record on a disk snapshot cuts no event that was committed
// later. Its backend has Location.Replays and a file.DelayedMarker. It returns what dir must then hold.
func RecoverFromOldRecords(t *testing.T, b file.Backend, dir string) (files map[string]string) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	files = map[string]string{"published": "abcd", "old": "abcd", "current": "abc"}
	for name := range files {
		rec := file.Record{Dir: dir, Path: name + ".tmp", Final: name, Length: 4}
		w, err := b.Stage(t.Context(), &rec)
		must(err)
		_, err = w.Write(t.Context(), []byte("abcd"))
		must(errors.Join(err, w.Sync(rec.Length)))
		if name == "published" {
			w.(file.CommitMarker).MarkCommitted(rec.Length)
			must(errors.Join(w.Close(), b.Publish(rec)))
		} else {
			for _, committed := range []int64{1, 3} {
				w.(file.CommitMarker).MarkCommitted(committed)
				w.(interface{ FlushMark() bool }).FlushMark()
			}
			must(w.Close())
		}

		rec.Length, rec.Head = 1, file.HeadOf([]byte("a"))
		if name == "current" {
			rec.Length = 3
		}
		found, err := b.Recover(rec)
		must(err)
		rec.Length = found.Size
		retry := backoff.Policy{Min: 100 * time.Millisecond, Max: time.Second}
		for try := 0; ; try++ {
			if err = b.Publish(rec); !errors.Is(err, file.ErrBusy) || try == 100 {
				break
			}
			must(retry.Wait(t.Context(), try))
		}
		must(err)
	}
	return files
}

// RecoverBeforeTheMark checks that a recovery saves what it truncates, unless this process wrote it.
func RecoverBeforeTheMark(t *testing.T, open file.Open, at file.Location) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	data := t.TempDir()
	at.Replays, at.StagingDir, at.Log = true, filepath.Join(data, "staging", "a1", "k1"), slog.New(slog.DiscardHandler)
	b, err := open(at)
	must(err)
	defer b.Close()
	for _, writer := range []string{"this", "earlier"} {
		rec := file.Record{Dir: at.Dir, Path: writer + ".tmp", Final: writer, Length: 4}
		w, err := b.Stage(t.Context(), &rec)
		must(err)
		n, err := w.Write(t.Context(), []byte("old "+writer))
		must(errors.Join(err, w.Sync(int64(n)), w.Close()))
		if writer == "earlier" {
			rec.Process = writer
		}
		if found, err := b.Recover(rec); err != nil || found.Size != rec.Length {
			t.Fatalf("Recover = %+v, %v; want %d bytes", found, err, rec.Length)
		}
	}
	var saved []byte
	names, _ := filepath.Glob(filepath.Join(data, "tails", "*"))
	for _, name := range names {
		tail, err := os.ReadFile(name)
		must(err)
		saved = append(saved, tail...)
	}
	if string(saved) != "earlier" {
		t.Errorf("the saved tails hold %q, want only that of the earlier process", saved)
	}
}
