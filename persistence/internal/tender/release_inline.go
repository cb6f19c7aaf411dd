package tender

import (
	"fmt"
	"time"

	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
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
)

// inlineRecordless moves into Badger the live raft entries without records that lie
// before a place.
func (t *Tender) inlineRecordless(l *Log, before segment.Place) error {
	edit := l.index.BeginEdit()
	mark, err := l.index.Mark()
	if err != nil {
		return err
	}
	oldest := l.index.Segs.Segments()[0].ID
	var list []layout.Entry
	err = t.kv.Scan(keys.Log(l.index.GID, keys.Recordless), keys.AppendRecordless(nil, l.index.GID, mark.Index+1), func(k, v []byte) error {
		e, _, err := layout.DecodeEntry(k, v)
		early := e.At.Segment < before.Segment || e.At.Segment == before.Segment && e.At.Offset < before.Offset
		if err == nil && e.At.Segment >= oldest && early {
			list = append(list, e)
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, e := range list {
		payload, err := l.index.Segs.Read(e.At, []byte{})
		if err == nil {
			err = edit.Commit(nil, layout.KV{Key: layout.AppendKey(e, nil, l.index.GID), Value: layout.AppendEntry(e, nil, payload)})
		}
		if err != nil {
			return fmt.Errorf("move the entry at %d into Badger: %w", e.Base, err)
		}
	}
	return nil
}

// evacuate moves the live batches out of a sealed segment that begins with dead
// bytes, if that is worth it.
func (t *Tender) evacuate(l *Log, sealed segment.Info, dead int64) (nextStep, error) {
	r := &l.release
	if live := sealed.Bytes - dead; live > evacuateBytes || live*evacuateRatio > dead || t.dir.Offline {
		return nothingMore, nil
	}
	if time.Since(r.pinned) < evacuateAfter {
		return lookAgain, nil
	}
	r.pin = layout.Entry{}
	return lookAgain, l.packing.Evacuate(sealed.ID)
}
