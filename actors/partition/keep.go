package partition

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/actors/partition/internal/members"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// What is known beside the log, its producers above all, is stored now and
// then, so that a start reads only the batches that came later.

const (
	keepBatches = 4096
	keepBytes   = 32 << 20
	// keepScaleMax bounds what a start reads to so many times keepBytes.
	keepScaleMax = 8
	// After keepAgedMin, a snapshot takes only this fraction of keepBatches or keepBytes. Otherwise
	// a start after a crash would replay thousands of batches for each slow partition.
	keepAgedDivisor = 32
	keepInline      = 64 << 10
	keepChunk       = 256 << 10
	keepVersion     = 1
	readChunk       = 1 << 20
)

// errCorruptState says that what is stored beside the log cannot be decoded.
var errCorruptState = errors.New("corrupt partition state")

// kept says what came since the last snapshot.
type kept struct {
	batches, bytes int
	next           record.Offset   // the one on disk knows all batches below
	generations    map[byte]uint32 // of the snapshot that counts, by family
	chunks         map[byte]uint16
	completeAt     int64 // when it last knew all batches, ms since the epoch
	writing        int
	failed         error                // of what is being written
	then           []func(*core, error) // wait for the next snapshot
}

// beganAlone says whether this node is the only member of the group, as far as
// its log knows, and nothing of that may be missing. Then all that the log has is
// committed.
func (c *core) beganAlone(b *begin) (bool, error) {
	if _, marked, err := c.log.Get(persistence.UncleanKey(c.log)); err != nil || marked || b.unclean {
		return false, err
	}
	conf, err := members.Stored(c.log, b.founders)
	if err != nil {
		return false, err
	}
	others := len(conf.GetLearners()) + len(conf.GetVotersOutgoing())
	return others == 0 && len(conf.GetVoters()) == 1 && conf.GetVoters()[0] == c.node, nil
}

// restore reads what is known beside the log, and the batches that came later as
// far as they are known to be committed: in a group of several that is what the
// snapshot knows, the rest comes from the leader. It answers up to which entry
// and offset that goes.
func (c *core) restore(alone bool) (applied uint64, hw record.Offset, err error) {
	c.kept = kept{completeAt: c.view.Now, generations: map[byte]uint32{}, chunks: map[byte]uint16{}}
	state, err := load(c, persistence.KeySnapshot, c.tier.DecodeSnapshot, c.tier.EmptyState)
	if err != nil {
		return 0, 0, err
	}
	c.kept.next = state.Next()
	index, err := load(c, persistence.KeyTimes, partitionlog.DecodeIndex, partitionlog.NewIndex)
	if err != nil {
		return 0, 0, err
	}
	hw, applied = c.log.Next(), replica.All
	if alone {
		// What was lost with a damaged store must not be remembered. In a group of
		// several it is not lost: whoever leads has all that was committed.
		if state.Next() > hw {
			state = partitionlog.New()
		}
		if err := c.replay(state, hw); err != nil {
			return 0, 0, err
		}
	} else if hw, applied, err = c.committed(state.Next()); err != nil {
		return 0, 0, err
	}
	if state.Next() > hw || state.Ahead() {
		known := partitionlog.New()
		if err := c.replay(known, hw); err != nil {
			return 0, 0, err
		}
		state.Behind(known)
	}
	if index.Next() > hw {
		index = partitionlog.NewIndex()
	}
	start := c.log.Start()
	c.tier.TrimState(state, start)
	index.Trim(start)
	for _, kind := range stateKinds {
		if kind.load == nil {
			continue
		}
		if err := kind.load(c, index, hw); err != nil {
			return 0, 0, err
		}
	}
	index.ExpectReplay(c.log.Next())
	if err := index.LoadTo(c.log, hw, c.view.Now); err != nil {
		return 0, 0, fmt.Errorf("time index: %w", err)
	}
	c.restored(state, index)
	return applied, hw, nil
}

// committed says up to which offset and entry the log is known to be committed,
// by what is known to be: next.
func (c *core) committed(next record.Offset) (hw record.Offset, applied uint64, err error) {
	hw = max(min(next, c.log.Next()), c.log.Start())
	e, ok, err := c.log.Before(hw)
	if err != nil || !ok {
		return hw, 0, err
	}
	return hw, e.Index, nil
}

// replay gives state the batches below end that it does not know.
func (c *core) replay(state *partitionlog.State, end record.Offset) error {
	buf := record.GetBuffer(readChunk)
	defer func() { record.PutBuffer(buf) }()
	for from := max(state.Next(), c.log.Start()); from < end; {
		out, err := c.log.ReadBatches(from, end, readChunk, buf[:0])
		if err != nil {
			return err
		}
		buf = out
		if len(out) == 0 {
			return nil // only a void is left
		}
		for rest := out; len(rest) > 0; {
			var b record.Batch
			if b, rest, err = record.Split(rest); err != nil {
				return fmt.Errorf("batch after offset %d: %w", from, err)
			}
			state.Commit(b.BaseOffset(), b, c.view.Now)
			from = b.LastOffset() + 1
			if b.Blank() {
				c.check.NoteBlank(b)
			}
			c.kept.batches++
			c.kept.bytes += len(b)
		}
	}
	return nil
}

// keep stores a snapshot when enough has come since the last. A larger one is stored less
// often, or n producers or batches would cost n² bytes.
func (c *core) keep() {
	if c.snapshotDue(c.keepEvery, keepBytes) {
		c.keepNow()
	}
}

// snapshotDue reports whether so many batches or bytes have come since the last snapshot, or a
// multiple of them if it is large.
func (c *core) snapshotDue(batches, bytes int) bool {
	if c.kept.writing > 0 || c.kept.batches < batches && c.kept.bytes < bytes {
		return false
	}
	scale := 1 + c.producers.State.ProducerCount()/keepBatches + int(c.kept.chunks[persistence.KeyTimes])
	return c.kept.batches >= scale*batches || c.kept.bytes >= min(scale, keepScaleMax)*bytes
}

// toKeep returns the writes of a snapshot, for each family of keys.
func (c *core) toKeep() [][]*persistence.Write {
	beside := map[byte][]persistence.KV{}
	for _, kind := range stateKinds {
		if kind.encode == nil {
			continue
		}
		if value := kind.encode(c); value != nil {
			beside[kind.key.family] = append(beside[kind.key.family], persistence.KV{Key: kind.key.in(c.log), Value: value})
		}
	}
	return [][]*persistence.Write{
		c.kept.writes(c.log, persistence.KeySnapshot, c.snapshot(), beside[persistence.KeySnapshot]...),
		c.kept.writes(c.log, persistence.KeyTimes, c.index.Load().Append(nil), beside[persistence.KeyTimes]...),
	}
}

func (c *core) keepNow() {
	c.kept.batches, c.kept.bytes, c.kept.failed = 0, 0, nil
	c.kept.completeAt = c.view.Now
	told, next := c.kept.then, c.producers.State.Next()
	c.kept.then = nil
	for _, list := range c.toKeep() {
		for _, w := range list {
			c.kept.writing++
			c.host.write(w, func(now *core, err error) {
				if now != c {
					return // a later life counts anew
				}
				c.kept.writing--
				if unlessOvertaken(err) != nil { // the next start reads more; a store that failed says so by itself
					c.slog.Warn("cannot write the partition's state snapshot", "partition", c.id.String(), "err", err)
				}
				if c.kept.failed = errors.Join(c.kept.failed, err); c.kept.writing > 0 {
					return
				}
				if c.kept.failed == nil {
					c.kept.next = max(c.kept.next, next)
				}
				c.keptNow(told)
			})
		}
	}
}

// keepWith adds a snapshot of what is known now to w, so that both are there or
// neither is. Of a large one the parts go ahead.
func (c *core) keepWith(w *persistence.Write) {
	c.kept.batches, c.kept.bytes = 0, 0
	for _, list := range c.toKeep() {
		head := len(list) - 1
		for _, part := range list[:head] {
			c.host.write(part, func(*core, error) {})
		}
		w.Sets = append(w.Sets, list[head].Sets...)
		w.Deletes = append(w.Deletes, list[head].Deletes...)
	}
}

// keepThen stores a snapshot of what is known now, and tells then when it is on
// disk.
func (c *core) keepThen(then func(*core, error)) {
	c.kept.then = append(c.kept.then, then)
	if c.kept.writing == 0 {
		c.keepNow()
	}
}

// keptNow tells those who waited for the snapshot, and stores the next one for
// those who came later.
func (c *core) keptNow(told []func(*core, error)) {
	for _, then := range told {
		then(c, c.kept.failed)
	}
	if len(c.kept.then) > 0 && c.kept.writing == 0 {
		c.keepNow()
	}
}

// keepLast stores a snapshot if anything came since the last.
func (c *core) keepLast() bool {
	if c.kept.batches == 0 || c.kept.writing > 0 {
		return false
	}
	c.keepNow()
	return true
}

// writes are what stores b as the snapshot of a family: the parts first, then
// the head, which makes them count, and gives those before back.
func (k *kept) writes(log journal, family byte, b []byte, beside ...persistence.KV) (list []*persistence.Write) {
	generation, parts := k.generations[family]+1, uint16(0)
	inline := b
	if len(b) > keepInline {
		inline = nil
		for ; len(b) > 0; parts++ {
			n := min(len(b), keepChunk)
			list = append(list, &persistence.Write{Sets: []persistence.KV{{Key: chunkKey(log, family, generation, parts), Value: b[:n:n]}}})
			b = b[n:]
		}
	}
	head := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint32([]byte{keepVersion}, generation), parts)
	w := &persistence.Write{Sets: []persistence.KV{{Key: log.StateKey(family), Value: append(head, inline...)}}}
	w.Sets = append(w.Sets, beside...)
	for i := range k.chunks[family] {
		w.Deletes = append(w.Deletes, chunkKey(log, family, generation-1, i))
	}
	k.generations[family], k.chunks[family] = generation, parts
	return append(list, w)
}

const headBytes = 7

func chunkKey(log journal, family byte, generation uint32, i uint16) []byte {
	return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint32(log.StateKey(family), generation), i)
}

// load reads the snapshot of a family, or makes what there is without one.
func load[T any](c *core, family byte, decode func([]byte) (*T, error), begin func() *T) (*T, error) {
	log := c.log
	v, ok, err := log.Get(log.StateKey(family))
	if err != nil || !ok {
		return begin(), err
	}
	if len(v) < headBytes || v[0] != keepVersion {
		return nil, fmt.Errorf("%w: snapshot %c: invalid header of %d bytes", errCorruptState, family, len(v))
	}
	generation, parts := binary.BigEndian.Uint32(v[1:]), binary.BigEndian.Uint16(v[5:])
	c.kept.generations[family], c.kept.chunks[family] = generation, parts
	b := v[headBytes:]
	for i := range parts {
		part, ok, err := log.Get(chunkKey(log, family, generation, i))
		if err != nil {
			return nil, err
		}
		if !ok {
			return nil, fmt.Errorf("%w: snapshot %c: part %d of %d is missing", errCorruptState, family, i, parts)
		}
		b = append(b, part...)
	}
	x, err := decode(b)
	if err != nil {
		return nil, fmt.Errorf("%w: snapshot %c: %w", errCorruptState, family, err)
	}
	return x, nil
}

// A member that lacks what the leader has given back gets a snapshot: where the
// log begins, and what the leader knew beside it when it was sent. That is as of
// a later moment than the first entry that follows, so that commit passes over
// what the state knows already. Batches are never in it.

// install begins the log anew where the snapshot says.
func (c *core) install(s *replica.Snapshot) error {
	state, err := c.tier.DecodeSnapshot(s.Data)
	if err != nil {
		return fmt.Errorf("snapshot at entry %d: %w", s.Index, err)
	}
	index := partitionlog.NewIndex()
	start := max(s.Start, s.End)
	c.tier.TrimState(state, start)
	index.Trim(start)
	state.Behind(partitionlog.New())
	c.restored(state, index)
	c.setMeter(assumedMeter(s.End))
	c.view.Applied = s.Index
	c.tail = tail{end: s.End, last: s.Index, old: s.Index}
	c.view.Next = s.End
	c.view.Start, c.view.HW = start, start
	c.view.Stable = state.LastStable(start)
	c.leaveOpen(func(p *pending) bool { return p.index <= s.Index })
	c.keepWith(&s.Write.Write)
	c.slog.Info("replica log reset from the leader's snapshot", "partition", c.id.String(), "start", int64(start), "index", s.Index)
	return nil
}

// recount makes the state anew of what the log has: what it knew beyond that is
// lost to the group. end is where the log ended before the loss was noticed.
func (c *core) recount(end record.Offset) error {
	if c.producers.State.Next() <= end {
		return nil
	}
	state := partitionlog.New()
	state.Trim(c.view.Start)
	if err := c.replay(state, c.view.HW); err != nil {
		return fmt.Errorf("rebuild the partition state: %w", err)
	}
	c.restored(state, c.index.Load())
	c.kept.next = 0
	c.keepThen(func(*core, error) {}) // the one on disk may know what is lost
	return nil
}
