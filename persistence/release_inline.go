package persistence

import (
	"fmt"
	"time"

	"github.com/sluicehq/sluice/persistence/segment"
)

// A few live bytes would keep a whole segment on disk: a raft entry without records,
// or the last batch of a compacted log, which compaction never rewrites. They are
// moved into Badger, or packed.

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

// inlineRecordless moves into Badger the live raft entries without records that lie
// before a place.
func (t *tender) inlineRecordless(l *Log, before segment.Place) error {
	edit := l.beginEdit()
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
	for _, e := range list {
		payload, err := l.segs.Read(e.at, []byte{})
		if err == nil {
			err = edit.commit(nil, KV{e.appendKey(nil, l.gid), e.append(nil, payload)})
		}
		if err != nil {
			return fmt.Errorf("move the entry at %d into Badger: %w", e.Base, err)
		}
	}
	return nil
}

// evacuate moves the live batches out of a sealed segment that begins with dead
// bytes, if that is worth it.
func (t *tender) evacuate(l *Log, sealed segment.Info, dead int64) (nextStep, error) {
	r := &l.release
	if live := sealed.Bytes - dead; live > evacuateBytes || live*evacuateRatio > dead || t.opt.Offline {
		return nothingMore, nil
	}
	if time.Since(r.pinned) < evacuateAfter {
		return lookAgain, nil
	}
	r.pin = Entry{}
	j := newPackJob(l)
	j.everywhere, j.evict = true, func(id uint32) bool { return id == sealed.ID }
	for j.to = l.Next(); ; {
		if more, err := j.step(false); err != nil || !more {
			return lookAgain, err
		}
	}
}
