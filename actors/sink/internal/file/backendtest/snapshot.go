package backendtest

import (
	"errors"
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
