package persistence

import (
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/layout"
)

// item is what waits for the committer: a write whose payloads are safe, a
// bundle of ones that are already acknowledged, or someone who waits for those.
type item struct {
	w       *Write
	b       *bundle
	flushed []chan error
	index   indexScope
	then    func() // see Checkpoint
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
//
// A transaction that only indexes such writes, or does maintenance, runs in the background. It delays
// further ones only after indexLagMax. Transactions never overlap.
type committer struct {
	*writeEnv
	finish      func(items []item, failed error) // acknowledges items, in order
	dropOffline func(items []item)

	early        earlyAcks
	unindexed    unindexed
	indexer      sync.WaitGroup // the background transaction
	indexerBegan time.Time
	// cutKeys is how many entries one transaction takes from the end of a log.
	cutKeys int
	done    chan struct{} // nil until start

	mu          sync.Mutex
	ready       sync.Cond
	queue       []item
	maintenance []item     // for the next transaction, in no order with queue
	arrived     time.Time  // of the last item
	due         indexScope // has waited long enough for a transaction
	indexing    bool       // the indexer runs
	stopping    bool
}

func newCommitter(env *writeEnv, mainDisk *syncPool, finish func([]item, error), dropOffline func([]item)) *committer {
	c := &committer{writeEnv: env, finish: finish, dropOffline: dropOffline, cutKeys: truncateKeysNormal}
	c.early = earlyAcks{c: c, mainDisk: mainDisk, held: map[*Log]bool{}, own: map[*Log]bool{}}
	c.unindexed = unindexed{c: c, bundles: map[*Log][]*bundle{}, own: map[*Log]bool{}}
	c.ready.L = &c.mu
	return c
}

func (c *committer) start() {
	c.done = make(chan struct{})
	task.Go(health.StopNode, c.run)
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

// add puts items behind all that waits. Maintenance that keeps no log's order waits apart, so
// that acknowledgements need not wait for its transaction.
func (c *committer) add(items []item) {
	c.mu.Lock()
	for _, it := range items {
		if it.w != nil && it.w.maintenance && len(it.w.parts) == 0 {
			c.maintenance, c.due = append(c.maintenance, it), max(c.due, indexOwn)
		} else {
			c.queue = append(c.queue, it)
		}
	}
	c.arrived = time.Now()
	c.mu.Unlock()
	c.ready.Signal()
}

// indexSoon has the writes of scope committed once no transaction runs.
func (c *committer) indexSoon(scope indexScope) {
	c.mu.Lock()
	c.due = max(c.due, scope)
	c.mu.Unlock()
	c.ready.Signal()
}

func (c *committer) run() {
	defer close(c.done)
	defer c.indexer.Wait()
	var work []item
	var delay commitDelay
	txn := &txn{c: c}
	for {
		c.mu.Lock()
		for len(c.queue) == 0 && !c.stopping && (c.due == indexNone || c.indexing) {
			c.ready.Wait()
		}
		if len(c.queue) == 0 && c.stopping {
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
		due := indexNone
		if !c.indexing {
			due, c.due = c.due, indexNone
		}
		c.mu.Unlock()
		waited := c.handle(txn, work, due)
		delay.committed(time.Now(), waited)
		clear(work)
	}
}

// handle makes a group of items durable and acknowledges them, in order. It returns how many have
// waited for a transaction.
func (c *committer) handle(txn *txn, items []item, due indexScope) (waited int) {
	if time.Since(c.indexerBegan) > indexLagMax {
		c.indexer.Wait()
	}
	c.dropOffline(items)
	c.try(func() (err error) {
		items, err = c.early.acknowledgeShared(c.early.acknowledgeOwn(items))
		return err
	})
	if c.unindexed.full() {
		due = indexAll
	}
	if len(items) == 0 && due == indexNone {
		return 0
	}
	c.indexer.Wait()
	maintenance := c.takeMaintenance()
	if len(maintenance) > 0 {
		due = max(due, indexOwn)
	}
	waited, before := len(items), append(c.unindexed.takeBefore(items, due), maintenance...)
	if waited == 0 {
		c.commitInBackground(txn, before)
		return 0
	}
	if len(before) > 0 {
		items = append(before, items...)
	}
	c.commit(txn, items)
	c.unindexed.committed()
	return waited
}

func (c *committer) takeMaintenance() (items []item) {
	c.mu.Lock()
	defer c.mu.Unlock()
	items, c.maintenance = c.maintenance, nil
	return items
}

// try runs step unless the store has stopped. The health is read after the items are taken: a failed
// fsync is recorded before its items are queued.
func (c *committer) try(step func() error) {
	if c.health.Stopped() {
		return
	}
	if err := step(); err != nil {
		c.health.Fail(err)
	}
}

func (c *committer) commit(txn *txn, items []item) {
	for len(items) > 0 {
		c.dropOffline(items) // again: a truncation may have found a disk failed
		n := fill(items)
		c.try(func() error { return txn.run(items[:n]) })
		c.finish(items[:n], c.health.Failure())
		items = items[n:]
	}
}

func (c *committer) commitInBackground(txn *txn, items []item) {
	c.mu.Lock()
	c.indexing = true
	c.mu.Unlock()
	c.indexerBegan = time.Now()
	c.indexer.Go(task.Guard(health.StopNode, func() {
		c.commit(txn, items)
		c.mu.Lock()
		c.indexing = false
		c.mu.Unlock()
		c.ready.Signal()
	}))
}

// fill says how many of items go into one transaction.
func fill(items []item) int {
	size, n := 0, 0
	for n < len(items) && n < layout.TxnKeys/4 {
		size += items[n].size()
		if n > 0 && (size > layout.TxnBytes || items[n].truncation() != nil) {
			break
		}
		n++
	}
	return n
}
