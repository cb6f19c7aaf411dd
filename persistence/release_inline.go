package persistence

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	badger "github.com/dgraph-io/badger/v4"

	"github.com/sluicehq/sluice/persistence/segment"
)

// A few live bytes would keep a whole segment on disk: a raft entry without records,
// or the last batch of a compacted log, which compaction never rewrites. They are
// moved into their entries in Badger, where small batches lie anyway.

const (
	// A sealed segment is evacuated when at most evacuateBytes of it are live, at
	// least evacuateRatio times as many are dead, and that has not changed for
	// evacuateAfter.
	evacuateBytes = 4 << 20
	evacuateRatio = 4
	evacuateAfter = 15 * time.Second

	// recordlessInline is up to which size the data of a raft entry without records
	// is stored in its entry from the start. entryBytes accounts for it.
	recordlessInline = 128
)

// swap sets key to value only if it still holds old: the entry may have been
// truncated or trimmed since it was read.
type swap struct{ key, old, value []byte }

func (sw swap) size() int { return len(sw.key) + len(sw.value) + changeBytes }

func (t *txn) swap(sw swap) {
	if t.err != nil {
		return
	}
	item, err := t.db.Get(sw.key)
	if err != nil {
		if !errors.Is(err, badger.ErrKeyNotFound) {
			t.err = err
		}
		return
	}
	var now []byte
	if now, t.err = item.ValueCopy(nil); bytes.Equal(now, sw.old) {
		t.set(sw.key, sw.value)
	}
}

// inlineRecordless moves into Badger the live raft entries without records that lie
// before a place.
func (t *tender) inlineRecordless(l *Log, before segment.Place) error {
	mark, err := l.Mark()
	if err != nil {
		return err
	}
	oldest := l.segs.Segments()[0].ID
	var list []Entry
	err = t.kv.scan(logKey(l.gid, 'n'), appendRecordlessKey(nil, l.gid, mark.Index+1), func(k, v []byte) error {
		e, _, err := decodeEntry(k, v)
		early := e.at.Segment < before.Segment || e.at.Segment == before.Segment && e.at.Offset < before.Offset
		if err == nil && e.at.Segment >= oldest && early {
			list = append(list, e)
		}
		return err
	})
	if err != nil {
		return err
	}
	return t.inline(l, list)
}

// evacuate moves the live batches out of a sealed segment that begins with dead
// bytes, if that is worth it.
func (t *tender) evacuate(l *Log, sealed segment.Info, dead int64) (nextStep, error) {
	r := &l.release
	if live := sealed.Bytes - dead; live > evacuateBytes || live*evacuateRatio > dead || t.purger.crowded.Load() {
		return nothingMore, nil
	}
	if time.Since(r.pinned) < evacuateAfter {
		return lookAgain, nil
	}
	var list []Entry
	movable := true
	err := t.kv.scan(logKey(l.gid, 'o'), entryKey(l.gid, r.pin.Last), func(k, v []byte) error {
		e, _, err := decodeEntry(k, v)
		switch {
		case err != nil:
			return err
		case e.at.Segment > sealed.ID:
			return errStop
		case e.at.Segment == sealed.ID:
			list = append(list, e)
			movable = movable && e.Bytes+entryBytes <= txnBytes
		}
		return nil
	})
	if err != nil && !errors.Is(err, errStop) {
		return lookAgain, err
	}
	if !movable {
		return nothingMore, nil
	}
	r.pin = Entry{}
	return lookAgain, t.inline(l, list)
}

// inline stores the payloads of list in their entries.
func (t *tender) inline(l *Log, list []Entry) error {
	if len(list) == 0 {
		return nil
	}
	defer l.release.inlined.Add(1) // after the commits, before the unlink
	w, size := &Write{}, 0
	for _, e := range list {
		payload, err := l.segs.Read(e.at, []byte{})
		if err != nil {
			return fmt.Errorf("move the entry at %d into Badger: %w", e.Base, err)
		}
		sw := swap{key: e.appendKey(nil, l.gid), old: e.append(nil, nil), value: e.append(nil, payload)}
		if size > 0 && (size+sw.size() > txnBytes || len(w.swaps) == tendKeys) {
			if err := t.queue.Do(w); err != nil {
				return err
			}
			w, size = &Write{}, 0
		}
		w.swaps, size = append(w.swaps, sw), size+sw.size()
	}
	return t.queue.Do(w)
}
