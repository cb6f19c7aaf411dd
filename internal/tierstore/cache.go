package tierstore

import (
	"container/list"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

// ErrPending is the answer of a Reader that does not wait, while the store is being asked.
var ErrPending = errors.New("the records are being loaded from the tier")

// Waker is told when a read that was pending is worth repeating. It is comparable, and does not block.
type Waker interface{ Wake() }

const (
	// An entry that has not been read is safe from eviction for a while. Otherwise
	// more readers than fit would evict each other's entries, and none would advance.
	unreadGrace     = time.Second
	unreadGraceLong = 10 * time.Second // against read-ahead
	// failureLifetime is the backoff after a failed load.
	failureLifetime = time.Second
	// fullRetry is when readers try again that found no room.
	fullRetry = 20 * time.Millisecond
	// maxLoads bounds the requests in flight.
	maxLoads = 64
)

type cached interface{ memory() int64 }

type cacheKey struct {
	topic     [16]byte
	partition int32
	file      FileID
	at        int64 // the position in the file; 0 for a manifest or a page
	suffix    string
}

type entry struct {
	key    cacheKey
	loaded chan struct{} // closed once value or err is set
	value  cached
	err    error

	bytes    int64
	users    int // its load and its readers
	consumed bool
	touched  time.Time
	wakers   map[Waker]bool // nil once it is loaded
	element  *list.Element
}

func newEntry() *entry { return &entry{loaded: make(chan struct{}), wakers: map[Waker]bool{}} }

// cache is an LRU cache that loads each value once for all its readers. Loads count against its limit.
type cache struct {
	owner task.Owner

	mu      sync.Mutex
	limit   int64
	entries map[cacheKey]*entry
	order   list.List // the least recently used first
	bytes   int64
	loads   int
	retry   *entry // completes after fullRetry
}

func newCache(limit int64, log *slog.Logger) *cache {
	return &cache{limit: limit, owner: task.Logged(log, "read from the tier"), entries: map[cacheKey]*entry{}}
}

func (c *cache) size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}

// resize sets the limit, and evicts what it can of the excess.
func (c *cache) resize(limit int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.limit = limit
	c.makeRoom(0, limit, unreadGrace)
}

// request asks for a value of about so many bytes.
type request struct {
	key   cacheKey
	bytes int64
	load  func() (cached, error)
	// evictable says that the value need not be kept until it is read.
	evictable bool
}

// get returns a loaded entry, which the caller releases. With a waker it does not wait.
func (c *cache) get(ctx context.Context, waker Waker, r request) (*entry, error) {
	for {
		e, err := c.poll(waker, r)
		if !errors.Is(err, ErrPending) || waker != nil {
			return e, err
		}
		select {
		case <-e.loaded:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// poll returns the entry of r, or ErrPending and an entry to wait for.
func (c *cache) poll(waker Waker, r request) (*entry, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[r.key]
	if e != nil && e.err != nil {
		// A reader that comes late still learns of the failure, or a slow poller never would.
		if !e.consumed {
			e.consumed, e.touched = true, time.Now()
		}
		if time.Since(e.touched) < failureLifetime {
			return nil, e.err
		}
		c.remove(e)
		e = nil
	}
	switch {
	case e == nil && c.loads < maxLoads && c.makeRoom(r.bytes, c.limit, unreadGrace):
		e = c.start(r)
	case e == nil:
		e = c.later()
	case e.wakers == nil:
		e.users, e.touched = e.users+1, time.Now()
		c.order.MoveToBack(e.element)
		return e, nil
	}
	if waker != nil {
		e.wakers[waker] = true
	}
	return e, ErrPending
}

// release ends the use of e. consumed says that its reader will not come back.
func (c *cache) release(e *entry, consumed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.users, e.consumed = e.users-1, consumed
}

// prefetch starts a load if that leaves room for those that readers wait for.
func (c *cache) prefetch(r request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries[r.key] == nil && c.loads < maxLoads/2 && c.makeRoom(r.bytes, c.limit, unreadGraceLong) {
		r.evictable = true
		c.start(r)
	}
}

// add caches a value that nobody has asked for, if there is room.
func (c *cache) add(key cacheKey, value cached) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := (&entry{key: key, value: value, bytes: value.memory(), consumed: true}); c.entries[key] == nil && c.makeRoom(e.bytes, c.limit, unreadGraceLong) {
		c.entries[key], c.bytes, e.element = e, c.bytes+e.bytes, c.order.PushBack(e)
	}
}

// forget evicts a superseded value, unless a reader uses it or waits for it.
func (c *cache) forget(key cacheKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[key]; e != nil && e.users == 0 && e.consumed {
		c.remove(e)
	}
}

// makeRoom evicts until bytes fit below limit. A value larger than the limit needs an empty cache.
func (c *cache) makeRoom(bytes, limit int64, grace time.Duration) bool {
	now := time.Now()
	for next := c.order.Front(); next != nil && c.bytes+bytes > limit; {
		e := next.Value.(*entry)
		if next = next.Next(); e.users == 0 && (e.consumed || now.Sub(e.touched) > grace) {
			c.remove(e)
		}
	}
	return c.bytes+bytes <= limit || c.bytes == 0
}

func (c *cache) remove(e *entry) {
	delete(c.entries, e.key)
	c.order.Remove(e.element)
	c.bytes -= e.bytes
}

func (c *cache) start(r request) *entry {
	e := newEntry()
	e.key, e.bytes, e.users, e.element = r.key, r.bytes, 1, c.order.PushBack(e)
	c.entries[r.key], c.bytes, c.loads = e, c.bytes+e.bytes, c.loads+1
	task.Go(c.owner, func() {
		var value cached
		err := c.owner.Try(func() (err error) {
			value, err = r.load()
			return err
		})
		c.complete(e, func() {
			c.bytes, c.loads = c.bytes-e.bytes, c.loads-1
			e.err, e.users, e.touched, e.bytes = err, 0, time.Now(), 1<<10
			if err == nil {
				e.value, e.bytes, e.consumed = value, value.memory(), r.evictable
			}
			c.bytes += e.bytes
		})
	})
	return e
}

func (c *cache) later() *entry {
	if c.retry == nil {
		e := newEntry()
		c.retry = e
		time.AfterFunc(fullRetry, task.Guard(c.owner, func() { c.complete(e, func() { c.retry = nil }) }))
	}
	return c.retry
}

// complete calls update under the lock, and wakes those who wait for e outside of it.
func (c *cache) complete(e *entry, update func()) {
	c.mu.Lock()
	update()
	wakers := e.wakers
	e.wakers = nil
	c.mu.Unlock()
	close(e.loaded)
	for w := range wakers {
		w.Wake()
	}
}
