package tierstore

import (
	"cmp"
	"container/list"
	"slices"
	"sort"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

type pieceState uint8

const (
	stateLocated  pieceState = iota // only its place in the store is known
	stateQueued                     // it waits for memory or a connection
	stateLoading                    // its memory is reserved
	stateUnread                     // in memory, and a reader is expected
	stateConsumed                   // in memory, and its reader has moved on
	stateSpilled                    // on disk, and a reader is expected
	stateFailed
	stateRemoved
)

// pieceOverheadBytes is the memory of a cachedPiece without content.
const pieceOverheadBytes = 512

// logKey identifies the records of a partition: under one key, an offset always has the same batch,
// whichever object holds it. A log that is restored or starts over changes the key.
type logKey struct {
	files
	version FileID
}

// cachedLog has the cached pieces of a partition. They are in order and do not overlap, and there is at least one.
type cachedLog struct {
	key      logKey
	pieces   []*cachedPiece
	recent   recentBytes
	planning bool // pieces are being located for read-ahead
	// outdated is a manifest that a reader still has, although one of its objects is gone. Only its pieces are
	// searched for in the store, which takes a listing. Other readers find merged objects by their new Head.
	outdated FileID
}

// search returns the index of the first piece that ends after an offset.
func (l *cachedLog) search(offset record.Offset) int {
	return sort.Search(len(l.pieces), func(i int) bool { return l.pieces[i].End > offset })
}

// cachedPiece answers for the offsets [start, End). Those below First were skipped by a restore.
type cachedPiece struct {
	piece
	log      *cachedLog
	start    record.Offset
	manifest FileID // of the Head by which it was located

	state    pieceState
	element  *list.Element
	usedAt   time.Time
	loadedAt time.Time

	// ticket orders the queues. It outlasts wantedUntil, so a reader that returns has kept its place.
	ticket      uint64
	wantedUntil time.Time
	demanded    bool // by a reader, and not only by read-ahead
	wakers      map[Waker]bool

	content  content
	onDisk   *spilled
	err      error
	searched bool // its load has looked for a merged object too
	reported bool // err, at usedAt
	// delivered says that the last read reached End. Its caller may yet discard the batches and read them again.
	delivered bool

	// users are the load, the spill and the readers that work without the lock. They keep content and onDisk valid.
	users           int
	bytes, overhead int64 // as counted in the table
}

func (p *cachedPiece) loaded() bool {
	return p.state == stateUnread || p.state == stateConsumed || p.state == stateSpilled
}

// damagedAt reports that a read of a loaded piece at from would begin with a damaged batch.
func (p *cachedPiece) damagedAt(from record.Offset) bool {
	damaged, ok := p.content.next(from)
	return ok && damaged.First <= max(from, p.First)
}

// needsSearch reports that the object of p is gone, and that a reader with this manifest knows no other.
func (p *cachedPiece) needsSearch(manifest FileID) bool {
	return !p.searched && p.manifest == manifest && p.log.key.mayBeMerged(p.err)
}

// pieceTable indexes pieces by offset, state and ticket, and counts their memory. It sets no limits.
type pieceTable struct {
	logs    map[logKey]*cachedLog
	byState [stateRemoved]list.List // the least recently used first
	// A piece in stateQueued is in one of these, which are sorted by ticket.
	demands, readAheads []*cachedPiece
	tickets             uint64

	bytes, overhead int64   // of batches, and of all else
	toWake          []Waker // outside the lock
}

// find returns the piece that answers for an offset, or nil.
func (t *pieceTable) find(key logKey, offset record.Offset) *cachedPiece {
	log := t.logs[key]
	if log == nil {
		return nil
	}
	if i := log.search(offset); i < len(log.pieces) && log.pieces[i].start <= offset {
		return log.pieces[i]
	}
	return nil
}

// insert adds p in the place of the pieces that it overlaps, which it does after a merge.
func (t *pieceTable) insert(key logKey, p *cachedPiece) {
	if p.log = t.logs[key]; p.log == nil {
		p.log = &cachedLog{key: key}
	}
	log, at := p.log, p.log.search(p.start)
	for at < len(log.pieces) && log.pieces[at].start < p.End {
		t.remove(log.pieces[at])
	}
	t.logs[key], log.pieces = log, slices.Insert(log.pieces, at, p)
	p.usedAt, p.element = time.Now(), t.byState[stateLocated].PushBack(p)
	t.settle(p)
}

func (t *pieceTable) remove(p *cachedPiece) {
	if p.state == stateRemoved {
		return
	}
	log, at := p.log, p.log.search(p.start)
	if log.pieces = slices.Delete(log.pieces, at, at+1); len(log.pieces) == 0 {
		delete(t.logs, log.key)
	}
	t.move(p, stateRemoved)
	t.wake(p)
}

// move makes p the most recently used piece of a state. A removed piece stays removed.
func (t *pieceTable) move(p *cachedPiece, state pieceState) {
	p.usedAt = time.Now()
	switch p.state {
	case stateRemoved:
		return
	case state:
		t.byState[state].MoveToBack(p.element)
		return
	case stateQueued:
		queue, at := t.placeInQueue(p)
		*queue = slices.Delete(*queue, at, at+1)
	}
	t.byState[p.state].Remove(p.element)
	if p.state = state; state != stateRemoved {
		p.element = t.byState[state].PushBack(p)
	}
	t.settle(p)
}

// enqueue asks for a piece that is located or queued to be loaded, if its turn comes before a time.
func (t *pieceTable) enqueue(p *cachedPiece, demand bool, until time.Time) {
	if p.ticket == 0 || demand && !p.demanded {
		t.move(p, stateLocated)
		t.tickets++
		p.ticket, p.demanded = t.tickets, demand
	}
	if p.wantedUntil = until; p.state == stateLocated {
		queue, at := t.placeInQueue(p)
		*queue = slices.Insert(*queue, at, p)
		t.move(p, stateQueued)
	}
}

func (t *pieceTable) placeInQueue(p *cachedPiece) (queue *[]*cachedPiece, at int) {
	if queue = &t.readAheads; p.demanded {
		queue = &t.demands
	}
	at, _ = slices.BinarySearchFunc(*queue, p, func(a, b *cachedPiece) int { return cmp.Compare(a.ticket, b.ticket) })
	return queue, at
}

// nextQueued returns the piece whose turn it is, or nil.
func (t *pieceTable) nextQueued() *cachedPiece {
	switch {
	case len(t.demands) > 0:
		return t.demands[0]
	case len(t.readAheads) > 0:
		return t.readAheads[0]
	}
	return nil
}

// oldest returns the least recently used piece of the first of these states that has one, or nil.
func (t *pieceTable) oldest(states ...pieceState) *cachedPiece {
	return t.oldestWith(func(*cachedPiece) bool { return true }, states...)
}

func (t *pieceTable) oldestWith(matches func(*cachedPiece) bool, states ...pieceState) *cachedPiece {
	for _, state := range states {
		for e := t.byState[state].Front(); e != nil; e = e.Next() {
			if p := e.Value.(*cachedPiece); matches(p) {
				return p
			}
		}
	}
	return nil
}

func (t *pieceTable) wake(p *cachedPiece) {
	for w := range p.wakers {
		t.toWake = append(t.toWake, w)
	}
	p.wakers = nil
}

// unpin ends one use of p.
func (t *pieceTable) unpin(p *cachedPiece) {
	p.users--
	t.settle(p)
}

// settle frees what p no longer needs in its state, and counts the rest.
func (t *pieceTable) settle(p *cachedPiece) {
	if p.users == 0 && (p.state == stateSpilled || p.state == stateRemoved) {
		record.PutBuffer(p.content.batches)
		p.content.batches = nil
		t.setBytes(p, 0)
	}
	if p.users == 0 && p.state == stateRemoved && p.onDisk != nil {
		p.onDisk.free()
		p.onDisk = nil
	}
	var overhead int64
	if p.state != stateRemoved {
		overhead = pieceOverheadBytes + 24*int64(max(len(p.aborted), len(p.content.aborted)))
	}
	if p.state == stateSpilled {
		overhead += p.onDisk.memory()
	}
	t.overhead, p.overhead = t.overhead-p.overhead+overhead, overhead
}

func (t *pieceTable) setBytes(p *cachedPiece, bytes int64) {
	t.bytes, p.bytes = t.bytes-p.bytes+bytes, bytes
}
