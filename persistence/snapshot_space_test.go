package persistence

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/persistence/internal/backup"
)

func TestSnapshotGivesWayOnlyIfItKeepsAFullVolumeFull(t *testing.T) {
	s, fill := openOnVolume(t)
	l, err := s.OpenLog("big", LogOptions{})
	if err == nil {
		err = s.Do(&Write{Appends: []Append{{Log: l, Count: 1, Payload: make([]byte, backup.SnapshotPinnedMax)}}})
	}
	if err == nil {
		err = s.Do(&Write{Appends: []Append{{Log: l, Count: 1, Payload: make([]byte, 32<<10)}}})
	}
	if err != nil {
		t.Fatal(err)
	}
	fill()

	spare := filepath.Join(t.TempDir(), "link")
	copyAfter := func(meanwhile func() error) error {
		p, err := s.Snapshot()
		if err != nil {
			return err
		}
		defer p.Close()
		return errors.Join(meanwhile(), p.Segments(func(_ string, r io.Reader) error {
			_, err := io.Copy(io.Discard, r)
			return err
		}))
	}
	if err := copyAfter(func() error { return nil }); err != nil {
		t.Errorf("a snapshot of a full volume: %v", err)
	}
	err = copyAfter(func() error {
		if err := errors.Join(s.Do(&Write{Trims: []Trim{{Log: l, To: 1}}}), s.tender.RunPass()); err != nil {
			t.Fatal(err)
		}
		// A link of the test's own keeps these bytes for the next step.
		return os.Link(l.index.Segs.Path(1), spare)
	})
	if !errors.Is(err, ErrNoSpace) {
		t.Errorf("a snapshot that prevents a hole: got %v, want ErrNoSpace", err)
	}
	err = copyAfter(func() error {
		if err := errors.Join(os.Remove(spare), s.DeleteLog("big"), s.tender.RunPass()); err != nil {
			t.Fatal(err)
		}
		return nil
	})
	if !errors.Is(err, ErrNoSpace) {
		t.Errorf("a snapshot that pins a deleted log: got %v, want ErrNoSpace", err)
	}
}
