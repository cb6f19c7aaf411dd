package backendtest

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"testing"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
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
