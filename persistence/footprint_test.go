package persistence

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"

	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/space"
)

// admitter admits writes to a volume with so much free, of which 100 MiB are the reserve.
func admitter(t *testing.T, free int64) func(*Write) error {
	g := space.New(space.Env{
		Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler), Health: health.New(nil),
		Stat:    func(string) (int64, int64, error) { return 1 << 40, free, nil },
		Pending: func() int64 { return 8 << 20 },
		Holds:   func() string { return space.HoldsNone },
	}, 100<<20)
	return func(w *Write) error { return g.AdmitAs(w.footprint()) }
}

func TestAnAppendTakesTheSpaceOfItsPayload(t *testing.T) {
	w := &Write{Appends: []Append{{Payload: make([]byte, 1000)}}}
	if p, size := w.footprint(); p != PriorityRecords || size != 1000 {
		t.Errorf("priority %d and %d bytes, want PriorityRecords and 1000", p, size)
	}
}

// Otherwise a sink could not commit what would give space back.
func TestAShutGateLetsThroughWhatAppendsNothing(t *testing.T) {
	admit := admitter(t, 60<<20)
	if err := admit(&Write{Appends: []Append{{Payload: make([]byte, 1)}}}); !errors.Is(err, ErrNoSpace) {
		t.Fatalf("an append is answered %v", err)
	}
	if err := admit(&Write{Deletes: [][]byte{{1}}}); err != nil {
		t.Errorf("a delete is answered %v", err)
	}
}

func TestBulkTombstonesLeaveRoomForBadgersFlush(t *testing.T) {
	admit := admitter(t, 5<<20)
	if err := admit(&Write{Deletes: make([][]byte, layout.MaintenanceKeys)}); !errors.Is(err, ErrNoSpace) {
		t.Errorf("a sweep: got %v, want %v", err, ErrNoSpace)
	}
	if err := admit(&Write{Deletes: make([][]byte, 1)}); err != nil {
		t.Errorf("one delete: %v", err)
	}
}

// openOnVolume opens a store with a reserve of 100 MiB. After fill, 90 MiB of its volume are free.
func openOnVolume(t *testing.T) (s *Store, fill func()) {
	var full atomic.Bool
	s = newStore(t.TempDir(), Options{Log: slog.New(slog.DiscardHandler), MinFree: 100 << 20})
	s.space.Stat = func(dir string) (size, free int64, err error) {
		if full.Load() {
			return 1 << 30, 90 << 20, nil
		}
		return space.Statfs(dir)
	}
	if err := s.open(nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s, func() { full.Store(true) }
}
