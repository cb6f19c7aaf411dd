package flumelog

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

// Options say how a channel is read.
type Options struct {
	// AcceptLoss skips what is damaged. Without it the first damage is the error.
	AcceptLoss bool
	// Progress is told how many bytes of the logs Open has replayed. It may be nil.
	Progress func(done, total int64)
}

// Backlog is the events in a channel, in the order in which Flume would deliver them. It
// holds a pointer to each, and reads them on demand.
type Backlog struct {
	// Notes say what was unusual but loses no event.
	Notes []string
	// Damage is the first damageMax places that AcceptLoss has skipped, and Damaged their total.
	Damage  []*DamageError
	Damaged int

	acceptLoss bool
	logs       map[uint32]*logFile
	open       []*logFile
	queue      []pointer
	positions  map[uint32]*position // of the logs with events
	moved      []*position          // since the last Positions
}

const (
	damageMax   = 100
	openMax     = 64   // logs
	reportEvery = 4096 // records
)

// Open replays the channel. The caller closes the backlog.
func Open(ctx context.Context, c Channel, o Options) (*Backlog, error) {
	b := &Backlog{acceptLoss: o.AcceptLoss, logs: map[uint32]*logFile{}, positions: map[uint32]*position{}}
	if err := b.load(ctx, c, o.Progress); err != nil {
		b.Close()
		return nil, err
	}
	return b, nil
}

func (b *Backlog) load(ctx context.Context, c Channel, progress func(done, total int64)) error {
	logs, err := b.openLogs(c)
	if err != nil {
		return err
	}
	r := &replay{backlog: b, taken: map[uint32]*slotSet{}}
	if r.checkpoint, err = b.chooseCheckpoint(c); err != nil {
		return err
	}
	held := r.held()
	var done, total int64
	for _, l := range logs {
		total += max(0, l.size-l.replayFrom(r.order))
	}
	for _, l := range logs {
		from := l.replayFrom(r.order)
		err := r.scan(ctx, l, from, func(offset int64) {
			if progress != nil {
				progress(done+offset-from, total)
			}
		})
		if err != nil {
			return err
		}
		done += max(0, l.size-from)
	}
	if err := b.adopt(r.result(held), r.path, strings.Join(c.DataDirs, ",")); err != nil {
		return err
	}
	// A Flume that runs unnoticed may still commit these, so they must not count as read.
	for _, puts := range r.puts {
		for _, p := range puts {
			if at := b.positions[p.log()]; at != nil && p.offset() < at.log.size {
				at.unread.add(p.slot())
			}
		}
	}
	return nil
}

func (b *Backlog) openLogs(c Channel) ([]*logFile, error) {
	logs, missing, err := c.listLogs()
	if err != nil {
		return nil, err
	}
	if len(logs) > 0 && len(missing) > 0 { // Flume creates them all
		if err := b.tolerate(damaged(missing[0], 0, "this directory of dataDirs is missing")); err != nil {
			return nil, err
		}
	}
	for _, l := range logs {
		if other := b.logs[l.id]; other != nil {
			return nil, fmt.Errorf("%s and %s have the same number: dataDirs must name the directories of one channel, each once", other.path, l.path)
		}
		b.logs[l.id] = l
		if err := l.readMeta(); err != nil && l.size > 0 { // Flume creates the log first
			if err := b.tolerate(err); err != nil {
				return nil, err
			}
		} else if err == nil && l.size > 0 {
			if err := l.unlock(c.Key); err != nil {
				return nil, err
			}
		}
	}
	return logs, nil
}

// chooseCheckpoint falls back as Flume does: on the backup, then on an empty checkpoint,
// which replays everything.
func (b *Backlog) chooseCheckpoint(c Channel) (*checkpoint, error) {
	dirs := []string{c.CheckpointDir}
	if backupComplete(c.BackupDir) {
		dirs = append(dirs, c.BackupDir)
	}
	var damage *DamageError
	for i, dir := range dirs {
		switch cp, err := readCheckpoint(dir); {
		case err == nil:
			if i > 0 {
				b.note("the backup checkpoint in %s is used", dir)
			}
			return cp, nil
		case !errors.As(err, &damage) && !errors.Is(err, fs.ErrNotExist):
			return nil, err
		case len(b.logs) > 0:
			b.note("a checkpoint is unusable: %v", err)
		}
	}
	if len(b.logs) > 0 {
		b.note("all logs are replayed, as Flume would; with several dataDirs that can repeat delivered events")
	}
	return &checkpoint{puts: map[int64][]pointer{}, takes: map[int64][]pointer{}}, nil
}

// adopt makes queue the backlog, without the pointers that lead nowhere.
func (b *Backlog) adopt(queue []pointer, checkpoint, dataDirs string) error {
	b.queue = queue[:0]
	lost := map[uint32]bool{} // logs that are reported
	for _, p := range queue {
		var err error
		l, at := b.logs[p.log()], b.positions[p.log()]
		switch {
		case l != nil && p.offset() < l.size && (at == nil || !at.unread.has(p.slot())):
			if at == nil {
				at = &position{log: l}
				b.positions[l.id] = at
			}
			at.unread.add(p.slot())
			b.queue = append(b.queue, p)
			continue
		case lost[p.log()]:
			continue
		case l == nil:
			err = damaged(fmt.Sprintf("log-%d", p.log()), p.offset(), "%s lists an event there, and the file is not in %s", checkpoint, dataDirs)
		case p.offset() >= l.size:
			err = damaged(l.path, p.offset(), "%s lists an event there, and the file has only %d bytes", checkpoint, l.size)
		default:
			err = damaged(l.path, p.offset(), "%s lists this event twice", checkpoint)
		}
		if lost[p.log()] = true; b.tolerate(err) != nil {
			return err
		}
	}
	return nil
}

// Len is the number of events, including those that Each will find damaged or struck out.
func (b *Backlog) Len() int { return len(b.queue) }

// Each calls fn with every event in order. An event that is skipped leaves the backlog, so
// a second pass does not report it again. After an error the backlog can only be closed.
func (b *Backlog) Each(ctx context.Context, fn func(*Event) error) error {
	var e Event
	kept, struck := b.queue[:0], 0
	for i, p := range b.queue {
		if i%reportEvery == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		l := b.use(p.log())
		h, err := l.readHead(p.offset())
		if err == nil && h.noop {
			struck++
			continue
		}
		if err == nil {
			err = l.readEvent(h, &e)
		}
		if err == nil {
			kept, e.at = append(kept, p), p
			if err := fn(&e); err != nil {
				return err
			}
		} else if err := b.tolerate(err); err != nil {
			return err
		}
	}
	if b.queue = kept; struck > 0 {
		b.note("events that Flume's integrity tool has removed are left out: %d", struck)
	}
	return nil
}

// use returns a log for reading, or nil if it does not exist.
func (b *Backlog) use(id uint32) *logFile {
	l := b.logs[id]
	if l != nil && l.file == nil && !slices.Contains(b.open, l) {
		if len(b.open) == openMax {
			b.open[0].close()
			b.open = slices.Delete(b.open, 0, 1)
		}
		b.open = append(b.open, l)
	}
	return l
}

// Close closes the logs.
func (b *Backlog) Close() {
	for _, l := range b.open {
		l.close()
	}
	b.open = nil
}

func (b *Backlog) note(format string, args ...any) {
	b.Notes = append(b.Notes, fmt.Sprintf(format, args...))
}

// tolerate returns err unless it is damage that may be skipped.
func (b *Backlog) tolerate(err error) error {
	var damage *DamageError
	if !b.acceptLoss || !errors.As(err, &damage) {
		return err
	}
	if b.Damaged++; len(b.Damage) < damageMax {
		b.Damage = append(b.Damage, damage)
	}
	return nil
}

// position is how far one log has been read: the events in slots below next, except the
// unread ones. The queue is in commit order, so the events of concurrent transactions are
// not read in the order of their offsets.
//
// It stays valid when Flume runs again, since Flume only appends, and to a new log.
type position struct {
	log    *logFile
	name   string
	next   int
	unread slotSet
	low    int // no unread slot is below it
	moved  bool
}

const positionVersion = 1

// Resume removes the events that an earlier import has read, and returns their number.
// stored returns what Positions gave for a name, or nil. Call it before Ack.
func (b *Backlog) Resume(stored func(name string) ([]byte, error)) (int, error) {
	for id, at := range b.positions {
		// Numbers start again in emptied directories. A log's first record has ids that
		// come from the clock. Its operation byte is left out: the integrity tool changes it.
		first, err := b.use(id).read(1, prefixBytes+recordHeaderBytes-1)
		if err != nil {
			return 0, err
		}
		sum := sha256.Sum256(first)
		at.name = fmt.Sprintf("%d.%x", id, sum[:8])
		value, err := stored(at.name)
		if err != nil {
			return 0, err
		}
		if value != nil && !at.restore(value) {
			return 0, fmt.Errorf("the stored position in %s is malformed, or of a newer version", at.log.path)
		}
	}
	before := len(b.queue)
	b.queue = slices.DeleteFunc(b.queue, func(p pointer) bool { return !b.positions[p.log()].unread.has(p.slot()) })
	return before - len(b.queue), nil
}

// Ack marks e as read in the next Positions.
func (b *Backlog) Ack(e *Event) {
	at := b.positions[e.at.log()]
	at.unread.remove(e.at.slot())
	if at.next = max(at.next, e.at.slot()+1); !at.moved {
		at.moved, b.moved = true, append(b.moved, at)
	}
}

// Positions returns by name what has changed since the last call. Store it atomically with
// the events.
func (b *Backlog) Positions() map[string][]byte {
	values := map[string][]byte{}
	for _, at := range b.moved {
		values[at.name], at.moved = at.encode(), false
	}
	b.moved = b.moved[:0]
	return values
}

// encode writes a version, then uvarints: next, and each unread slot below it as the
// distance from the one before.
func (at *position) encode() []byte {
	value := binary.AppendUvarint([]byte{positionVersion}, uint64(at.next))
	unread, last := at.unread.between(at.low, at.next), 0
	for _, slot := range unread {
		value, last = binary.AppendUvarint(value, uint64(slot-last)), slot
	}
	if at.low = at.next; len(unread) > 0 {
		at.low = unread[0]
	}
	return value
}

func (at *position) restore(value []byte) bool {
	if len(value) < 2 || value[0] != positionVersion {
		return false
	}
	const slotsMax = logMax / slotBytes
	next, n := binary.Uvarint(value[1:])
	if n <= 0 || next > slotsMax {
		return false
	}
	// Only the words below next change, so that a large log needs no list of its slots.
	at.next = int(next)
	clear(at.unread[:min(at.next/64, len(at.unread))])
	if at.next/64 < len(at.unread) {
		at.unread[at.next/64] &^= 1<<(at.next%64) - 1
	}
	slot := uint64(0)
	for value = value[1+n:]; len(value) > 0; value = value[n:] {
		var distance uint64
		if distance, n = binary.Uvarint(value); n <= 0 || distance >= next-slot {
			return false
		}
		slot += distance
		at.unread.add(int(slot))
	}
	return true
}
