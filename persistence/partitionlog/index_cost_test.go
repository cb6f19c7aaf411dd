package partitionlog_test

import (
	"testing"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// tinyLog has one small batch at each offset, and counts the entries that are read.
type tinyLog struct {
	partitionlog.Reader
	start, end record.Offset
	read       int
}

func (l *tinyLog) Start() record.Offset { return l.start }

func (l *tinyLog) Entries(from record.Offset, fn func(persistence.Entry) bool) error {
	for o := max(from, l.start); o < l.end; o++ {
		l.read++
		if !fn(persistence.Entry{Base: o, Last: o, Bytes: 70 + int(o%23), MaxTime: int64(o)}) {
			break
		}
	}
	return nil
}

func (l *tinyLog) index(t *testing.T) *partitionlog.Index {
	t.Helper()
	x := partitionlog.NewIndex()
	if err := x.Load(l, 0); err != nil {
		t.Fatal(err)
	}
	return x
}

func TestTheIndexOfSmallBatchesGrowsSlowerThanTheLog(t *testing.T) {
	young := len((&tinyLog{end: 50_000}).index(t).Append(nil))
	old := len((&tinyLog{end: 500_000}).index(t).Append(nil))
	if old > 3*young {
		t.Errorf("ten times the batches take %d bytes instead of %d, want at most three times as many", old, young)
	}
}

func TestRetentionReadsOnlyWhatItDeletes(t *testing.T) {
	l := &tinyLog{end: 5000}
	x := l.index(t)
	for range 100 {
		l.read = 0
		to, err := x.Retain(l, partitionlog.Retention{Bytes: x.Size() - 1000, Age: partitionlog.Unlimited}, l.end, 0)
		if deleted := int(to - l.start); err != nil || deleted == 0 || l.read > deleted+2 {
			t.Fatalf("at %d: read %d entries to delete %d: %v", l.start, l.read, deleted, err)
		}
		l.start = to
		x.Trim(to)
		if got, want := x.Size(), l.index(t).Size(); got != want {
			t.Fatalf("size after a trim to %d: got %d, want %d", to, got, want)
		}
	}
}
