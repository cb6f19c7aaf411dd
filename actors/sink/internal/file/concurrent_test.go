package file_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/local"
)

// remoteBackend takes a second for each call, and cannot close its files if down is set.
type remoteBackend struct {
	file.Backend
	down      bool
	recovered *[]int64
}

type remoteWriter struct {
	file.Writer
	down bool
}

func (remoteBackend) Concurrency() int { return 32 }

func (b remoteBackend) Stage(ctx context.Context, rec *file.Record) (file.Writer, error) {
	time.Sleep(time.Second)
	w, err := b.Backend.Stage(ctx, rec)
	return remoteWriter{w, b.down}, err
}

func (b remoteBackend) Recover(rec file.Record) (file.Recovered, error) {
	time.Sleep(time.Second)
	if b.recovered != nil {
		*b.recovered = append(*b.recovered, rec.Length)
	}
	return b.Backend.Recover(rec)
}

func (b remoteBackend) Publish(rec file.Record) error {
	time.Sleep(time.Second)
	return b.Backend.Publish(rec)
}

func (w remoteWriter) Close() error {
	if err := w.Writer.Close(); !w.down {
		return err
	}
	return api.ErrUnavailable
}

func (b remoteBackend) lines(t *testing.T, w *world, dir, suffix string) api.Sink {
	s, err := file.NewLines(func(at file.Location) (_ file.Backend, err error) {
		b.Backend, err = local.Open(at)
		return b, err
	}, w.env(true), dir, suffix, 1)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestAConcurrentBackendStagesRecoversAndPublishesFilesSideBySide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, dir, start := &world{}, t.TempDir(), time.Now()
		var records []string
		for i := range 20 {
			records = append(records, fmt.Sprint("record ", i))
		}
		s := remoteBackend{}.lines(t, w, dir, ".tmp")
		deliver(t, s, records...)
		state, err := s.(api.Durable).Pending().Sync()
		if err != nil {
			t.Fatal(err)
		}
		w.merge(state)
		s.(api.Abandoner).Abandon()
		if err := (remoteBackend{}).lines(t, w, dir, ".tmp").Close(); err != nil {
			t.Fatal(err)
		}
		if took, got := time.Since(start), lineFiles(t, dir); took != 3*time.Second || !slices.Equal(got, records) || len(w.state) > 0 {
			t.Errorf("after %v the files hold %q and the state %q; want 3s and the records in order", took, got, w.state)
		}
	})
}

// Nothing else would end its lease, or remove the bytes of a failed write.
func TestAFileInPlaceThatCouldNotBeClosedIsRecovered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, recovered := &world{}, []int64{}
		s := remoteBackend{down: true, recovered: &recovered}.lines(t, w, t.TempDir(), "")
		deliver(t, s, "one")
		w.commit(t, s)
		if err := s.Close(); err != nil || !slices.Equal(recovered, []int64{4}) {
			t.Errorf("close: %v; recovered to the lengths %v, want [4]", err, recovered)
		}
	})
}
