package persistence

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

// item is what waits for the committer: a write whose payloads are safe, a
// bundle of ones that are already acknowledged, or someone who waits for those.
type item struct {
	w       *Write
	b       *bundle
	flushed []chan error
	index   indexScope
	then    func() // see checkpoint
}

// commits reports whether it needs a transaction.
func (it *item) commits() bool { return it.b != nil || it.w != nil && it.w.err == nil && !it.w.early }

// eachLog calls fn, perhaps more than once, for the logs whose order it keeps.
func (it *item) eachLog(fn func(*Log)) {
	if it.b != nil {
		fn(it.b.log)
	}
	w := it.w
	if w == nil {
		return
	}
	for i := range w.Appends {
		fn(w.Appends[i].Log)
	}
	for i := range w.parts {
		fn(w.parts[i].log)
	}
	for _, t := range w.Trims {
		fn(t.Log)
	}
	if w.after != nil {
		fn(w.after)
	}
}

func (it *item) size() int {
	switch {
	case it.w != nil && it.commits():
		return it.w.size
	case it.b != nil:
		n := it.b.bytes
		for _, other := range it.b.also {
			n += other.bytes
		}
		return n
	}
	return 0
}

// committer is the only one that writes to Badger: everything that waits, of
// all logs, goes into one transaction and one sync, then the next. What earlyAcks
// takes is acknowledged without waiting for that.
type committer struct {
	opt       *Options
	dir       *dataDir
	kv        *kvStore
	health    *health
	witness   *witness
	space     *space
	packer    *packer
	byGID     func(gid uint32) *Log
	committed func(bytes int)                  // told the size of each item after its commit
	finish    func(items []item, failed error) // acknowledges items, in order

	sequence  atomic.Uint64 // of the last transaction
	seqs      sequences     // the goroutine's own
	early     earlyAcks
	unindexed unindexed
	// cutKeys is how many entries one transaction takes from the end of a log.
	cutKeys int
	done    chan struct{} // nil until start

	mu       sync.Mutex
	ready    sync.Cond
	queue    []item
	arrived  time.Time // of the last item
	stopping bool
}

func newCommitter(opt *Options, dir *dataDir, kv *kvStore, h *health, w *witness, gate *space) *committer {
	c := &committer{opt: opt, dir: dir, kv: kv, health: h, witness: w, space: gate, cutKeys: cutKeysNormal}
	c.early = earlyAcks{c: c, held: map[*Log]bool{}}
	c.unindexed = unindexed{c: c, bundles: map[*Log][]*bundle{}, own: map[*Log]bool{}}
	c.ready.L = &c.mu
	return c
}

func (c *committer) start() {
	c.done = make(chan struct{})
	task.Go(stopNode, c.run)
}

// stop returns when everything queued is finished. It does nothing before start.
func (c *committer) stop() {
	if c.done == nil {
		return
	}
	c.mu.Lock()
	c.queue, c.stopping = append(c.queue, item{index: indexAll}), true
	c.ready.Broadcast()
	c.mu.Unlock()
	<-c.done
}

// add puts items behind all that waits.
func (c *committer) add(items []item) {
	c.mu.Lock()
	c.queue, c.arrived = append(c.queue, items...), time.Now()
	c.mu.Unlock()
	c.ready.Signal()
}

func (c *committer) run() {
	defer close(c.done)
	var work []item
	var delay commitDelay
	txn := &txn{c: c}
	for {
		c.mu.Lock()
		for len(c.queue) == 0 && !c.stopping {
			c.ready.Wait()
		}
		if len(c.queue) == 0 {
			c.mu.Unlock()
			return
		}
		if wait := delay.before(time.Now()); wait > 0 {
			c.mu.Unlock()
			time.Sleep(wait)
			c.mu.Lock()
			delay.after(time.Now(), c.arrived)
		}
		work, c.queue = c.queue, work[:0]
		c.mu.Unlock()
		waited := c.handle(txn, work)
		delay.committed(time.Now(), waited)
		clear(work)
	}
}

// handle makes a group of items durable and acknowledges them, in order. It returns how many have
// waited for an fsync here.
func (c *committer) handle(txn *txn, items []item) (waited int) {
	// The health is read after the items are taken: a failed fsync is recorded before its items are queued.
	try := func(step func() error) {
		if c.health.stopped() {
			return
		}
		if err := step(); err != nil {
			c.health.fail(err)
		}
	}
	try(func() (err error) {
		items = c.early.acknowledgeOwn(items)
		waited = len(items)
		items, err = c.early.acknowledgeShared(items)
		return err
	})
	if due := c.unindexed.takeBefore(items); len(due) > 0 {
		items = append(due, items...)
	}
	for len(items) > 0 {
		n := fill(items)
		try(func() error { return txn.run(items[:n]) })
		c.finish(items[:n], c.health.failure())
		items = items[n:]
	}
	c.unindexed.committed()
	return waited
}

// fill says how many of items go into one transaction.
func fill(items []item) int {
	size, n := 0, 0
	for n < len(items) && n < txnKeys/4 {
		size += items[n].size()
		if n > 0 && (size > txnBytes || items[n].cut() != nil) {
			break
		}
		n++
	}
	return n
}
