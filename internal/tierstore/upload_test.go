//go:build long

package tierstore

import (
	"errors"
	"math"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestAnUploadTakesThreeRequests(t *testing.T) {
	f := newFixture(t, 20, 60)
	var previous *Writer
	for end := record.Offset(1); end <= 20; end++ {
		w := f.writer()
		w.Continue(previous)
		f.must(w.Upload(end, MaxObjectBytes, nil))
		previous = w
		if n := f.tier.Requests.Swap(0); n != 3 || len(f.files) != int(end)+1 {
			t.Fatalf("upload %d has made %d requests, and left %q", end, n, f.names(""))
		}
	}
}

func TestABackupsUploadTakesThreeRequests(t *testing.T) {
	l := &backedUp{fixture: newFixture(t, 20, 60)}
	l.must(l.backUp(1, 1))
	b, err := l.tier.OpenBackup(t.Context(), orders, "log", l)
	l.must(err)
	for end := record.Offset(2); end <= 20; end++ {
		l.leader.HighWatermark = end
		_, err := b.Upload(t.Context(), MaxObjectBytes, nil)
		l.must(err)
		if n := l.tier.Requests.Swap(0); end > 2 && n != 3 {
			t.Fatalf("upload %d has made %d requests", end, n)
		}
	}
	delete(l.files, l.names(manifestSuffix)[0])
	l.wantBackup(0, 20)
	l.must(l.backUp(20, 1))
	l.wantBackup(0, 20)
}

func TestOneLostOrDamagedManifestCostsNothing(t *testing.T) {
	tier.Medium(t)
	for _, end := range []record.Offset{2, 6, 2 * pageObjects} {
		for _, damaged := range []bool{false, true} {
			f := newFixture(t, int(end)+2, 60)
			f.must(f.upload(end))
			if name := f.names(manifestSuffix)[0]; damaged {
				f.files[name][3] ^= 1
			} else {
				delete(f.files, name)
			}
			f.restart()
			f.wantRecords(0, end)
			if found, err := f.tier.Find(t.Context(), orders, []IncarnationID{1}); err != nil || found.End != end || found.Problem != "" {
				t.Fatalf("a restore finds %+v, %q, %v; want all up to %d", found.Span, found.Problem, err, end)
			}
			f.tidy(keepAll)
			f.must(f.upload(end + 2))
			f.wantRecords(0, end+2)
		}
	}
}

func TestAFooterDoesNotStandInForALaterManifest(t *testing.T) {
	f := newFixture(t, 8, 60)
	f.must(f.upload(6))
	f.tidy(Retention{Before: 1002, Bytes: math.MaxInt64})
	delete(f.files, f.names(manifestSuffix)[0])
	f.files[f.names(copySuffix)[0]] = nil
	f.restart()
	if err := f.upload(8); !errors.Is(err, ErrDamaged) {
		t.Errorf("upload without either copy: got %v, want %v", err, ErrDamaged)
	}
	delete(f.files, f.names(copySuffix)[0])
	if err := f.upload(8); !lost(err) {
		t.Errorf("upload without either file: got %v, want that the manifest is lost", err)
	}
}
