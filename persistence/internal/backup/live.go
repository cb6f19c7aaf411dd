package backup

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/internal/space"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// A snapshot leaves out what the reclaimer would free if it had no delays, and the dead frames of
// shared segments. Only its own transaction and links decide that, since the logs move on. It
// keeps one place for each log and segment, and nothing for each batch.

// sharedHeadBytes is about what precedes a payload in a shared segment.
const sharedHeadBytes = 100

// liveFrom is the first live offset outside the generation.
func (x *snapshotLog) liveFrom() record.Offset { return max(x.start, x.gen.To) }

// deadKey reports whether the reclaimer is going to delete k.
func (p *Snapshot) deadKey(k []byte) bool {
	if len(k) < 6 || k[0] != keys.SpaceLog {
		return false
	}
	gid := binary.BigEndian.Uint32(k[1:])
	switch x := p.logs[gid]; {
	case x == nil:
		v, _ := p.txn.Get(keys.Registry(gid)) // after a read error the key is kept
		r, err := layout.DecodeRegistration(v)
		return err == nil && r.Deleted
	case !keys.IsIndex(k):
		return false
	case keys.IsRecordless(k):
		return uint64(keys.OffsetOf(k)) <= x.mark.Index
	case keys.IsCompacted(k):
		return binary.BigEndian.Uint32(k[6:]) != x.gen.Number || keys.OffsetOf(k) < x.start
	default:
		return keys.OffsetOf(k) < x.liveFrom()
	}
}

// findLive reads the index, releases the segments that it does not need, and sets Info.Bytes.
func (p *Snapshot) findLive() (err error) {
	var previous []byte
	p.keyBytes, err = p.eachPage(func(page []layout.KV) error {
		return p.use(func() error {
			for _, kv := range page {
				if err := p.noteValue(kv, previous); err != nil {
					return err
				}
				previous = kv.Key
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	p.Info.Bytes += min(p.keyBytes, p.tableBytes)
	var kept []*snapshotSegment
	for _, seg := range p.segments {
		err := p.use(func() error {
			// A repair needs a log's own segments without a gap, for their state and truncations.
			follows := len(kept) > 0 && kept[len(kept)-1].of == seg.of && logindex.Own(kept[len(kept)-1].id)
			entire := logindex.Own(seg.id) && (follows || seg.of.liveFrom() == 0)
			if !entire && seg.liveTo == 0 && (!logindex.Own(seg.id) || seg.id != seg.of.position) {
				return seg.release()
			}
			kept = append(kept, seg)
			return p.measure(seg, entire)
		})
		if err != nil {
			return err
		}
	}
	p.segments = kept
	return nil
}

// measure finds the dead beginning of seg, and counts the rest.
func (p *Snapshot) measure(seg *snapshotSegment, entire bool) (err error) {
	if logindex.Shared(seg.id) {
		return nil // counted by its rows
	}
	if !entire {
		live := seg.of.first[seg.id]
		err = p.export(seg, func(file segment.Export) (err error) {
			seg.hole, err = onDisk(seg.disk, func() (segment.Hole, error) { return file.HoleBefore(live) })
			return err
		})
	}
	p.Info.Bytes += seg.size - seg.hole.Bytes
	return err
}

// noteValue records what a live key needs of the segments. It returns *ErrDamaged if they lack it.
func (p *Snapshot) noteValue(kv layout.KV, previousKey []byte) error {
	k := kv.Key
	if !keys.IsIndex(k) {
		return nil
	}
	x := p.logs[binary.BigEndian.Uint32(k[1:])]
	if x == nil {
		return nil
	}
	if keys.IsRecordless(k) {
		if e, _, err := layout.DecodeEntry(k, kv.Value); err == nil {
			p.notePlace(x, e.At)
		}
		return nil
	}
	from, last := x.liveFrom(), keys.OffsetOf(k)
	if keys.IsCompacted(k) {
		from = x.start
	}
	value, err := layout.DecodeValue(k, kv.Value)
	switch {
	case err != nil:
		return x.log.Damaged(last, last+1, err.Error())
	case len(value.Extents) == 0 && !layout.Intact(kv.Value):
		return x.log.Damaged(value.Base, last+1, "checksum mismatch")
	case len(previousKey) == len(k) && slices.Equal(previousKey[:6], k[:6]):
		from = keys.OffsetOf(previousKey) + 1
	}
	needRows := false
	for _, e := range value.Extents {
		if e.Last < from {
			continue
		}
		seg := p.segmentOf(x, e.Segment)
		if seg == nil || seg.size < e.To {
			return x.log.Damaged(value.Base, last+1, fmt.Sprintf("segment %08x is missing or truncated", e.Segment))
		}
		seg.liveTo = max(seg.liveTo, e.To)
		needRows = needRows || logindex.Shared(e.Segment) || x.precedesFirst(e.Segment, e.From)
	}
	if !needRows {
		return nil
	}
	return p.noteRows(x, value, from)
}

func (p *Snapshot) noteRows(x *snapshotLog, value layout.IndexValue, from record.Offset) error {
	if !value.Packed() {
		return x.log.Expand(value.KV, from, func(e layout.Entry, _ []byte) error { p.notePlace(x, e.At); return nil })
	}
	p.notePlace(x, value.Directory)
	seg := p.segmentOf(x, value.Directory.Segment)
	return p.export(seg, func(file segment.Export) error {
		rows, err := onDisk(seg.disk, func() ([]byte, error) { return file.Payload(value.Directory) })
		if errors.Is(err, disks.ErrOffline) {
			return err
		}
		if err == nil {
			err = value.Each(rows, from, func(row logindex.Row) error { p.notePlace(x, row.At); return nil })
		}
		if err != nil {
			return x.log.Damaged(max(from, value.Base), value.Last+1, index.BadDirectory+err.Error())
		}
		return nil
	})
}

func (p *Snapshot) notePlace(x *snapshotLog, at segment.Place) {
	seg := p.segmentOf(x, at.Segment)
	if seg == nil {
		return
	}
	seg.liveTo = max(seg.liveTo, at.Offset+int64(at.Bytes))
	if x.precedesFirst(at.Segment, at.Offset) {
		x.first[at.Segment] = at
	}
	if logindex.Shared(at.Segment) {
		p.Info.Bytes += sharedHeadBytes + int64(at.Bytes)
	}
}

func (p *Snapshot) segmentOf(x *snapshotLog, id uint32) *snapshotSegment {
	return cmp.Or(x.segments[id], p.shared.segments[id])
}

// precedesFirst reports whether no live payload of x is known to begin at or before offset in segment id.
func (x *snapshotLog) precedesFirst(id uint32, offset int64) bool {
	first, ok := x.first[id]
	return !ok || offset < first.Offset
}

// deadShared reports whether f is a batch in a shared segment that was packed, trimmed or deleted.
func (p *Snapshot) deadShared(f *segment.Frame) bool {
	batch, ok := sharedlog.Batch(f)
	if !ok || !logindex.Shared(f.At.Segment) {
		return false
	}
	x := p.logs[batch.GID]
	return x == nil || x.precedesFirst(f.At.Segment, f.End.Offset)
}

const (
	snapshotSpaceEvery = 250 * time.Millisecond
	// SnapshotPinnedMax is how many dead bytes a snapshot may keep on a volume that is nearly full.
	SnapshotPinnedMax = 16 << 20
)

// checkSpace fails the snapshot if the store is about to refuse writes while deleted data is on
// disk only for the snapshot's sake: the node matters more than one backup.
func (p *Snapshot) checkSpace() error {
	if time.Since(p.checked) < snapshotSpaceEvery {
		return nil
	}
	p.checked = time.Now()
	for _, d := range p.s.Dir.Disks.All()[1:] {
		if d.Failure() != nil || d.ReadOnly() || d.Room() >= SnapshotPinnedMax {
			continue
		}
		if err := p.checkPinned(d, fmt.Errorf("%s: %w", d.Path, space.ErrNoSpace)); err != nil {
			return err
		}
	}
	full := p.s.Space.Writable()
	if full == nil && p.s.Space.Spare() < SnapshotPinnedMax {
		full = space.ErrNoSpace
	}
	if !errors.Is(full, space.ErrNoSpace) {
		return full
	}
	return p.checkPinned(p.s.Dir.Disks.All()[0], full)
}

// checkPinned wraps full if the snapshot keeps too much on d.
func (p *Snapshot) checkPinned(d *disks.Disk, full error) error {
	return p.use(func() error {
		if pinned := p.pinnedBytes(d); pinned > SnapshotPinnedMax {
			return fmt.Errorf("backup cancelled to free %d MiB of deleted data; run it again, to a faster target: %w", pinned>>20, full)
		}
		return nil
	})
}

// pinnedBytes estimates what the store could free on d without the snapshot: unlinked or moved segments, holes
// that wait to be punched, and the versions that Badger keeps for the transaction.
func (p *Snapshot) pinnedBytes(d *disks.Disk) (pinned int64) {
	for _, seg := range p.segments {
		if seg.disk != d {
			continue
		}
		var st unix.Stat_t
		if d.Do(func() error { return unix.Stat(seg.link, &st) }) == nil && st.Nlink == 1 {
			pinned += st.Blocks * 512
		} else if l := seg.of.log; l != nil {
			pinned += l.SegsOf(seg.id).Unpunched(seg.id)
		}
	}
	if d.Main() && p.txn.IsOpen() {
		pinned += max(p.s.KV.TableBytes()-p.tableBytes, 0)
	}
	return pinned
}
