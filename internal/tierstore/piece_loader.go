package tierstore

import (
	"errors"
	"os"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

const (
	// These bound the downloads in flight. At 50 ms each, they stay below S3's 5,500 GETs a second and prefix.
	maxPieceLoads     = 256
	maxReadAheadLoads = 192

	// admitInterval lets a fetch ask for all its partitions before the first gets memory.
	// It is also how often a queue that waits is looked at.
	admitInterval = 2 * time.Millisecond
	// expireInterval is short because it is also how soon records get the disk space back.
	expireInterval = 250 * time.Millisecond
	// A piece that nobody asks for expires after idleTimeout, the default of max.poll.interval.ms.
	idleTimeout         = 5 * time.Minute
	idleTimeoutDiskFull = 30 * time.Second
	spillBackoff        = time.Second
)

// evictionRule says when an unread piece gives up its memory for a queued one.
type evictionRule struct {
	// spillAfter, from its load, lets a reader that waits take it from memory.
	spillAfter time.Duration
	// Without a disk it is dropped, and perhaps downloaded again: that long after it was delivered, last asked for or loaded.
	dropDelivered, dropIdle, dropLoaded time.Duration
}

var (
	evictForDemand    = evictionRule{spillAfter: 10 * time.Millisecond, dropDelivered: 10 * time.Millisecond, dropIdle: 3 * time.Second, dropLoaded: time.Minute}
	evictForReadAhead = evictionRule{spillAfter: 250 * time.Millisecond, dropDelivered: 10 * time.Second, dropIdle: 10 * time.Second, dropLoaded: idleTimeout}
)

func (r evictionRule) allows(p *cachedPiece, canSpill bool, now time.Time) bool {
	age, idle := now.Sub(p.loadedAt), now.Sub(p.usedAt)
	switch {
	case p.users > 0:
		return false
	case canSpill:
		return age >= r.spillAfter
	}
	return p.delivered && idle >= r.dropDelivered || idle >= r.dropIdle || age >= r.dropLoaded
}

// pieceLoader loads the queued pieces of a pieceCache in order, and makes room for them. The cache's lock guards it.
type pieceLoader struct {
	cache   *pieceCache
	table   *pieceTable
	tier    *Tier
	spiller spiller

	loads                   int
	spilling                bool
	spillFailedAt           time.Time
	admitArmed, expireArmed bool
}

// unlockAndWake is only for the loader's own goroutines: a Waker may read at once, under a lock that a reader holds.
func (l *pieceLoader) unlockAndWake() {
	wakers := l.table.toWake
	l.table.toWake = nil
	l.cache.mu.Unlock()
	for _, w := range wakers {
		w.Wake()
	}
}

// schedule has the queues looked at soon.
func (l *pieceLoader) schedule() {
	if l.admitArmed {
		return
	}
	l.admitArmed = true
	time.AfterFunc(admitInterval, task.Guard(l.cache.owner, func() {
		l.cache.mu.Lock()
		defer l.unlockAndWake()
		l.admitArmed = false
		l.admit()
	}))
}

// admit starts loads until the next in the queue has to wait.
func (l *pieceLoader) admit() {
	l.scheduleExpiry()
	defer l.lendMemory()
	for p := l.table.nextQueued(); p != nil; p = l.table.nextQueued() {
		maxLoads, rule := maxReadAheadLoads, evictForReadAhead
		if p.demanded {
			maxLoads, rule = maxPieceLoads, evictForDemand
		}
		switch {
		case time.Now().After(p.wantedUntil):
			l.table.move(p, stateLocated)
			l.table.wake(p)
		case l.loads < maxLoads && l.makeRoom(p.bufferBytes(), rule):
			l.load(p)
		default:
			l.schedule()
			return
		}
	}
}

// lendMemory gives the indexes what batches do not use during a replay: small objects have large manifests.
func (l *pieceLoader) lendMemory() {
	var unused int64
	if len(l.table.logs) > 0 {
		unused = max(0, l.cache.limit*15/16-l.table.bytes) // an index may be larger than was reserved for it
	}
	l.tier.indexes.resize(l.tier.o.CacheBytes - l.cache.limit - l.cache.overheadLimit + unused)
}

// makeRoom reports whether so many bytes fit in memory now. If not, it may have begun a spill.
func (l *pieceLoader) makeRoom(bytes int64, rule evictionRule) bool {
	canSpill := l.spiller.Dir != "" && !l.spillsPaused()
	for l.table.bytes > 0 && l.table.bytes+bytes > l.cache.limit {
		if p := l.table.oldest(stateConsumed); p != nil {
			l.table.remove(p)
			continue
		}
		if l.spilling {
			return false
		}
		switch victim := l.victim(rule, canSpill); {
		case victim == nil:
			return false
		case canSpill:
			l.spill(victim)
		default:
			l.table.remove(victim)
		}
	}
	return true
}

func (l *pieceLoader) victim(rule evictionRule, canSpill bool) *cachedPiece {
	now := time.Now()
	return l.table.oldestWith(func(p *cachedPiece) bool { return rule.allows(p, canSpill, now) }, stateUnread)
}

// inBackground pins p while work runs without the lock, and then finish with it.
func (l *pieceLoader) inBackground(p *cachedPiece, work func() error, finish func(error)) {
	p.users++
	task.Go(l.cache.owner, func() {
		err := l.cache.owner.Try(work)
		l.cache.mu.Lock()
		defer l.unlockAndWake()
		finish(err)
		l.table.unpin(p)
		l.admit()
	})
}

func (l *pieceLoader) load(p *cachedPiece) {
	l.loads++
	l.table.move(p, stateLoading)
	l.table.setBytes(p, p.bufferBytes())
	get := p.log.key.getPieceInPlace
	if p.searched = p.manifest == p.log.outdated; p.searched {
		get = p.log.key.getPiece
	}
	var got content
	l.inBackground(p, func() (err error) {
		got, err = get(l.tier.ctx, p.piece)
		return err
	}, func(err error) {
		l.loads--
		p.content, p.err, p.loadedAt = got, err, time.Now()
		l.table.setBytes(p, got.batches.memory())
		switch {
		case err == nil:
			l.table.move(p, stateUnread)
		case p.needsSearch(p.log.outdated):
			l.table.move(p, stateLocated)
		default:
			l.table.move(p, stateFailed)
		}
		l.table.wake(p)
	})
}

func (l *pieceLoader) spill(p *cachedPiece) {
	l.spilling = true
	var onDisk *spilled
	l.inBackground(p, func() (err error) {
		onDisk, err = l.spiller.write(p.content.batches)
		return err
	}, func(err error) {
		l.spilling = false
		switch {
		case err != nil:
			l.pauseSpills(err)
		case p.state == stateUnread:
			p.onDisk = onDisk
			l.table.move(p, stateSpilled)
		default: // it was consumed meanwhile
			onDisk.free()
		}
	})
}

func (l *pieceLoader) spillsPaused() bool { return time.Since(l.spillFailedAt) < spillBackoff }

// pauseSpills backs off after a failure of the disk, and logs the first of a series.
func (l *pieceLoader) pauseSpills(err error) {
	if errors.Is(err, os.ErrClosed) { // reclaimed; there may be room again
		return
	}
	if time.Since(l.spillFailedAt) > idleTimeout {
		l.tier.o.Log.Warn("the tier's read cache cannot spill to disk, so replays of many partitions are slower; free disk space or raise --memory-budget", "err", err)
	}
	l.spillFailedAt = time.Now()
}

func (l *pieceLoader) scheduleExpiry() {
	if l.expireArmed {
		return
	}
	l.expireArmed = true
	time.AfterFunc(expireInterval, task.Guard(l.cache.owner, func() { l.spiller.reclaim(l.expire()) }))
}

// expire removes idle pieces. It repeats until it reports that the cache is empty or closed.
func (l *pieceLoader) expire() (done bool) {
	l.cache.mu.Lock()
	defer l.unlockAndWake()
	timeout := idleTimeout
	if l.spillsPaused() {
		timeout = idleTimeoutDiskFull
	}
	for _, state := range [...]pieceState{stateLocated, stateUnread, stateConsumed, stateSpilled, stateFailed} {
		for p := l.table.oldest(state); p != nil && time.Since(p.usedAt) > timeout; p = l.table.oldest(state) {
			l.table.remove(p)
		}
	}
	l.lendMemory()
	l.expireArmed = false
	if len(l.table.logs) == 0 || l.tier.ctx.Err() != nil {
		return true
	}
	l.scheduleExpiry()
	return false
}
