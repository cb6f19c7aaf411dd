//go:build long

package tierstore

import (
	"context"
	"errors"
	"math"
	"path"
	"reflect"
	"slices"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/persistence/record"
)

// backedUp is a fixture as a BackupLog.
type backedUp struct {
	*fixture
	cleanedTo record.Offset
}

func (l *backedUp) Has(id BatchID) (bool, error) {
	if id.End <= l.leader.LocalStart {
		return true, nil
	}
	return id.In(l.Read, l.leader.HighWatermark, false)
}

func (l *backedUp) LostDeletes(_ context.Context, from record.Offset) (bool, error) {
	return from < l.cleanedTo, nil
}

func (l *backedUp) Size() int64 {
	return int64(l.leader.HighWatermark-l.leader.LocalStart) * int64(len(l.log[0]))
}

// backUp does what a new leader would, whose log ends at end.
func (l *backedUp) backUp(end record.Offset, limit int64) error {
	l.restart()
	l.leader.HighWatermark = end
	b, err := l.tier.OpenBackup(l.t.Context(), orders, "log", l)
	for err == nil && (b.Head().End < end || b.Replacing()) {
		_, err = b.Upload(l.t.Context(), limit, nil)
	}
	if err == nil && l.leader.LocalStart > b.Head().Start {
		err = b.Trim(l.t.Context(), new(sync.Mutex), l.leader.LocalStart)
	}
	if err != nil {
		return err
	}
	_, err = b.Sweep(l.t.Context(), new(sync.Mutex))
	return err
}

// wantBackup checks that a restore gets the batches in [from, to).
func (l *backedUp) wantBackup(from, to record.Offset) {
	l.t.Helper()
	found, err := l.tier.Find(l.t.Context(), Partition{Backup: true}, []IncarnationID{1})
	l.must(err)
	var got []record.Batch
	unreadable, err := found.Replay(l.t.Context(), from, to, func(list []record.Batch) error {
		got = append(got, list...)
		return nil
	})
	if err != nil || len(unreadable) > 0 || !reflect.DeepEqual(got, l.log[from:to]) {
		l.t.Fatalf("a restore gets %d batches of %+v, and cannot read %v, %v; want offsets %d to %d", len(got), found.Span, unreadable, err, from, to-1)
	}
}

func TestABackupIsWholeAfterAFailureAtAnyStep(t *testing.T) {
	for _, cleanedTo := range []record.Offset{0, 6} {
		for step, failed := 0, true; failed; step++ {
			l := &backedUp{fixture: newFixture(t, 8, 60)}
			l.must(l.backUp(4, 1))
			before := l.names(".3-3.records")
			l.left, l.cleanedTo, l.leader.LocalStart = step, cleanedTo, 2
			failed = l.backUp(8, 1) != nil
			l.left = math.MaxInt
			l.wantBackup(2, 4)
			l.must(l.backUp(8, 1))
			l.wantBackup(2, 8)
			if len(l.names(".records")) != 6 || len(l.names(".manifest")) != 1 || slices.Equal(before, l.names(".3-3.records")) != (cleanedTo == 0) {
				t.Fatalf("step %d, tombstones removed below %d: the store has %q", step, cleanedTo, l.names(""))
			}
		}
	}
}

func TestABackupDoesNotGrowWithItsAge(t *testing.T) {
	l := &backedUp{fixture: newFixture(t, pageObjects+10, 6)}
	for end := range record.Offset(len(l.log)) {
		l.must(l.backUp(end+1, MaxObjectBytes))
	}
	l.wantBackup(0, record.Offset(len(l.log)))
	if n := len(l.names("")); n > 12 {
		t.Errorf("%d uploads have left %d files", len(l.log), n)
	}
}

func TestABackupsManifestsDoNotFillTheCache(t *testing.T) {
	l := &backedUp{fixture: newFixture(t, 8, 60)}
	l.must(l.backUp(8, 1))
	if n := l.tier.CachedBytes(); n > 0 {
		t.Errorf("the cache has %d bytes, want none", n)
	}
}

func TestTheCacheKeepsOnlyTheLatestManifestOfATieredLog(t *testing.T) {
	f := newFixture(t, 20, 60)
	f.must(f.upload(20))
	latest, err := f.reader(nil).manifest()
	f.must(err)
	if n := f.tier.CachedBytes(); n != latest.memory() {
		t.Errorf("the cache has %d bytes, want %d", n, latest.memory())
	}
}

func TestAnOldLogDoesNotOverwriteItsBackup(t *testing.T) {
	l := &backedUp{fixture: newFixture(t, 8, 60)}
	l.must(l.backUp(6, 1))
	original := l.log
	l.log = newFixture(t, 8, 66).log
	for _, end := range []record.Offset{3, 8} {
		if err := l.backUp(end, 1); !errors.Is(err, ErrForked) {
			t.Errorf("another log that ends at %d: got %v, want %v", end, err, ErrForked)
		}
	}
	l.log = original
	l.must(l.tier.ExtendBackup(t.Context(), orders, "log", l, 0, 8, 1))
	l.wantBackup(0, 8)
}

// interrupted is a store in which a manifest's upload fails, after meanwhile has run.
type interrupted struct {
	Store
	meanwhile func()
}

func (s interrupted) Put(ctx context.Context, name string, data []byte) error {
	if path.Ext(name) != manifestSuffix {
		return s.Store.Put(ctx, name, data)
	}
	s.meanwhile()
	return context.Canceled
}

func TestADeposedLeaderLeavesTheObjectThatItsSuccessorHasFound(t *testing.T) {
	l := &backedUp{fixture: newFixture(t, 4, 60)}
	l.must(l.backUp(3, 1))
	ctx, depose := context.WithCancel(t.Context())
	defer depose()
	b, err := l.tier.OpenBackup(ctx, orders, "log", l)
	l.must(err)
	l.leader.HighWatermark = 4
	l.tier.o.Store = interrupted{l.fixture, func() {
		depose()
		l.must(l.backUp(4, 1))
	}}
	if _, err := b.Upload(ctx, 1, nil); !errors.Is(err, context.Canceled) {
		t.Fatalf("the upload ends with %v", err)
	}
	l.wantBackup(0, 4)
	if len(l.names(manifestSuffix)) != 1 {
		t.Errorf("the store has %q; want a manifest file", l.names(""))
	}
}
