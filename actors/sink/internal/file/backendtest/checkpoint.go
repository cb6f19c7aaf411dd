package backendtest

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence/record"
)

func (b faultyBackend) Checkpoint(name string) checkpoint.Store {
	return b.Backend.(file.Checkpointer).Checkpoint(name)
}

// checkpoints is the checkpoint.Channel of one run.
type checkpoints struct {
	channel *topicChannel
	state   api.State
}

// Attach gives the successor of a lost cluster an outdated record of each file that was ever begun.
func (c checkpoints) Attach(lake checkpoint.Lake) (_ map[string][]byte, err error) {
	t := c.channel
	if !t.lost {
		return c.state, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	own := maps.Clone(t.earliest)
	maps.Copy(own, c.state)
	t.state, err = lake.Adopt(own, t.checkpoint)
	return maps.Clone(t.state), err
}

func (checkpoints) Check() error                { return nil }
func (checkpoints) Flush(context.Context) error { return nil }

func (checkpoints) Recent(context.Context, func(*record.Slab, int)) (bool, error) {
	return false, nil
}

// storeTaker keeps the Store that a sink offers.
type storeTaker struct {
	checkpoints
	store checkpoint.Store
}

func (s *storeTaker) Attach(lake checkpoint.Lake) (map[string][]byte, error) {
	s.store = lake.Store("test")
	return nil, nil
}

// keepsCheckpoint has two writers take turns. The third body is too large for an extended attribute.
func keepsCheckpoint(t *testing.T, d Destination) {
	ctx := t.Context()
	var stores []checkpoint.Store
	for range 2 {
		taker := new(storeTaker)
		s, err := newSink("hdfs", new(process).open(d), hdfsProperties(d.Dir, "0"), api.Env{
			Log: slog.New(slog.DiscardHandler), Replays: true, Portable: true, Counters: &api.Counters{}, Internal: private.Env{Checkpoints: taker},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer s.(api.Abandoner).Abandon()
		stores = append(stores, taker.store)
	}
	var header string
	var body []byte
	for i, size := range []int{10, 10, 100_000, 10, 10} {
		winner, loser := stores[i%2], stores[1-i%2]
		for _, s := range stores {
			if got, err := s.Header(ctx); got != header || err != nil {
				t.Fatalf("%s: header %q, %v; want %q", s, got, err, header)
			}
			if got, err := s.Body(ctx); i > 0 && (!bytes.Equal(got, body) || err != nil) {
				t.Fatalf("%s: another body than %s had: %v", s, header, err)
			}
		}
		header, body = fmt.Sprint("write ", i), make([]byte, size)
		_, _ = rand.Read(body) // it cannot fail
		if err := winner.Replace(ctx, header, body); err != nil {
			t.Fatal(err)
		}
		if err := loser.Replace(ctx, "late", nil); !errors.Is(err, checkpoint.ErrConflict) {
			t.Fatalf("a write that has missed %s: %v, want a conflict", header, err)
		}
	}
	if files := len(d.Files(t)); files != 1 {
		t.Errorf("the checkpoint takes %d files", files)
	}
}

// RecoverFromOldRecords checks that the record on a disk snapshot truncates no event that was committed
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
