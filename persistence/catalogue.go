package persistence

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/reclaim"
	"github.com/sluicehq/sluice/persistence/internal/space"
)

// catalogue is the set of logs: it creates, finds and deletes them.
type catalogue struct {
	opt        *Options
	kv         *badgerdb.DB
	queue      *writeQueue
	checkpoint *durability.Writer
	reclaimer  *reclaim.Reclaimer
	// attach makes the value for a log that is, or will be, on disk.
	attach func(gid uint32, r layout.Registration) (*Log, error)

	// openMu: one log is opened or deleted at a time. The policy and the state prefixes of
	// a log change only under it.
	openMu    sync.Mutex
	creations creations

	mu      sync.Mutex // no other lock is taken under it
	logs    map[string]*Log
	gids    map[uint32]*Log
	raft    map[uint32]bool // the gids of raft logs
	nextGID uint32
}

// OpenLog implements Store.OpenLog.
func (c *catalogue) OpenLog(name string, o LogOptions) (*Log, error) {
	if name == "" || len(name) > 1024 {
		return nil, fmt.Errorf("open log: the name has %d bytes, want 1 to 1024", len(name))
	}
	if o.Flush == (Policy{}) {
		o.Flush = c.opt.Flush
	}
	x := &creation{name: name, options: o}
	c.creations.add(x)
	c.openMu.Lock()
	defer c.openMu.Unlock()
	if !x.served {
		c.create(c.creations.take(x))
	}
	l := c.byName(name)
	if l == nil && x.err == nil { // deleted meanwhile, or a request for the same name failed
		c.create([]*creation{x})
		l = c.byName(name)
	}
	if x.err != nil {
		return nil, x.err
	}
	state := o.statePrefixes(l.index.GID)
	if l.Offline() != nil || l.appends.flush == o.Flush && slices.EqualFunc(l.appends.state, state, bytes.Equal) {
		return l, nil
	}
	if err := c.queue.change(l, layout.Registration{Name: name, Flush: o.Flush, State: state}); err != nil {
		return nil, fmt.Errorf("open log %s: %w", name, err)
	}
	return l, nil
}

// DeleteLog implements Store.DeleteLog.
func (c *catalogue) DeleteLog(name string) error {
	c.openMu.Lock()
	defer c.openMu.Unlock()
	l := c.byName(name)
	if l == nil {
		return nil
	}
	if err := c.queue.FlushLazyOf(l.StateKey(0)); err != nil {
		return err
	}
	c.queue.refuse(l)
	r := layout.Registration{Name: name, Flush: Always, Deleted: true}
	if err := c.queue.Do(&Write{Sets: []KV{{Key: keys.Registry(l.index.GID), Value: r.Encode()}}, after: l}); err != nil {
		return err
	}
	c.remove(l)
	return nil
}

// newLog makes the log, a channel's with its first segment, so that its name
// survives even the loss of Badger. A node has thousands of partitions, and most
// are idle: theirs begins when it is needed, and the durability checkpoint notes their names.
func (c *catalogue) newLog(gid uint32, r layout.Registration, begin bool) (*Log, error) {
	l, err := c.attach(gid, r)
	if err != nil {
		return l, err
	}
	if !begin {
		return l, c.checkpoint.Name(gid, r.Name)
	}
	if err := l.index.Segs.Begin(); err != nil {
		return nil, err
	}
	return l, l.index.Segs.Sync()
}

// Attach implements recovery.Catalogue.
func (c *catalogue) Attach(gid uint32, r layout.Registration, load func(*index.Log) error) error {
	l, err := c.attach(gid, r)
	if err == nil {
		err = load(l.index)
	}
	if err == nil {
		c.add(l)
	}
	return err
}

// Index implements recovery.Catalogue.
func (c *catalogue) Index(gid uint32) *index.Log {
	if l := c.byGID(gid); l != nil {
		return l.index
	}
	return nil
}

// Indexes implements recovery.Catalogue.
func (c *catalogue) Indexes() []*index.Log {
	return mapLogs(c, func(l *Log) *index.Log { return l.index })
}

// mapLogs returns what pick selects of each log, by gid.
func mapLogs[P any](c *catalogue, pick func(*Log) P) (all []P) {
	for _, l := range c.sortedLogs() {
		all = append(all, pick(l))
	}
	return all
}

// freeze implements backup.Env.Freeze.
func (c *catalogue) freeze(fn func(logs []*index.Log, high int64, nextGID uint32)) error {
	c.openMu.Lock()
	defer c.openMu.Unlock()
	return c.queue.whileFlushed(func() { fn(c.Indexes(), c.queue.high.Load(), c.unusedGID()) })
}

// Logs implements Store.Logs.
func (c *catalogue) Logs() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.logs))
}

// add makes l known.
func (c *catalogue) add(l *Log) {
	c.queue.register(l)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.logs[l.index.Name], c.gids[l.index.GID] = l, l
	if l.index.IsRaft() {
		c.raft[l.index.GID] = true
	}
	c.nextGID = max(c.nextGID, l.index.GID+1)
}

// remove forgets a log whose deletion is committed, and has its space reclaimed.
func (c *catalogue) remove(l *Log) {
	c.mu.Lock()
	if c.logs[l.index.Name] == l { // a renewed log has a successor of its name
		delete(c.logs, l.index.Name)
	}
	delete(c.gids, l.index.GID)
	delete(c.raft, l.index.GID)
	c.mu.Unlock()
	c.queue.unregister(l)
	l.index.Remove()
	_ = c.checkpoint.Name(l.index.GID, durability.Deleted) // a deletion must work on a full disk
	c.reclaimer.Forget(l.index.GID)
}

func (c *catalogue) byName(name string) *Log {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.logs[name]
}

func (c *catalogue) byGID(gid uint32) *Log {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.gids[gid]
}

func (c *catalogue) sortedLogs() []*Log {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.SortedFunc(maps.Values(c.logs), func(a, b *Log) int { return int(a.index.GID) - int(b.index.GID) })
}

// unusedGID is the gid that the next new log gets.
func (c *catalogue) unusedGID() uint32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nextGID
}

// NextGID implements recovery.Catalogue.
func (c *catalogue) NextGID() uint32 { return c.unusedGID() }

// ReserveBelow keeps new logs from getting a gid below next.
func (c *catalogue) ReserveBelow(next uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nextGID = max(c.nextGID, next)
}

// inFlight is the bytes of all appends that are not acknowledged yet.
func (c *catalogue) inFlight() (bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.logs {
		bytes += l.appends.inFlight.Load()
	}
	return bytes
}

// holds returns DiskStatus.Holds. A node that serves topics has one raft log for the
// cluster's metadata; the other raft logs are partitions, and the rest are file channels.
func (c *catalogue) holds() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch topics, channels := len(c.raft) > 1, len(c.gids) > len(c.raft); {
	case topics && channels:
		return space.HoldsBoth
	case topics:
		return space.HoldsTopics
	case channels:
		return space.HoldsChannels
	}
	return space.HoldsNone
}

// createMax is how many logs are created in one transaction.
const createMax = 256

// creation is a request that a log exist. Its result is set under catalogue.openMu.
type creation struct {
	name    string
	options LogOptions
	served  bool
	log     *Log // while it is being created
	err     error
}

// creations are the requests that wait for catalogue.openMu. Whoever gets the lock serves
// them all with one fsync: the partitions of a new topic ask at the same time.
type creations struct {
	mu      sync.Mutex
	waiting []*creation
}

func (q *creations) add(c *creation) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, c)
}

// take removes own, and the oldest other requests.
func (q *creations) take(own *creation) []*creation {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := min(len(q.waiting), createMax)
	batch := slices.Clone(q.waiting[:n])
	if q.waiting = q.waiting[n:]; !slices.Contains(batch, own) {
		q.waiting = slices.DeleteFunc(q.waiting, func(c *creation) bool { return c == own })
		batch = append(batch, own)
	}
	return batch
}

// create makes the logs of batch that do not exist, all or none, so that gids have no gaps.
// openMu is held.
func (c *catalogue) create(batch []*creation) {
	var made []*creation
	var w Write
	for _, x := range batch {
		if x.served = true; c.byName(x.name) != nil || slices.ContainsFunc(made, func(m *creation) bool { return m.name == x.name }) {
			continue
		}
		gid := c.unusedGID() + uint32(len(made))
		r := layout.Registration{Name: x.name, Flush: x.options.Flush, State: x.options.statePrefixes(gid)}
		l, err := c.newLog(gid, r, !x.options.Raft)
		if err != nil {
			x.err = fmt.Errorf("create log %s: %w", x.name, err)
			continue
		}
		x.log, made = l, append(made, x)
		w.Sets = append(w.Sets, KV{Key: keys.Registry(gid), Value: r.Encode()})
		if home := l.index.Placement.Unsaved(); home != nil {
			w.Sets = append(w.Sets, KV{Key: keys.Home(gid), Value: home})
		}
		if x.options.Unclean {
			w.Sets = append(w.Sets, KV{Key: keys.Unclean(l.index.GID), Value: []byte("the replica was recreated empty and has lost its entries")})
		}
		if p := l.index.Segs.End(); p.Segment != 0 {
			w.Sets = append(w.Sets, KV{Key: keys.Log(gid, keys.Position), Value: layout.AppendPosition(nil, p)})
		}
	}
	if len(made) == 0 {
		return
	}
	err := c.queue.Do(&w)
	for _, x := range made {
		if err != nil {
			x.err = fmt.Errorf("open log %s: %w", x.name, err)
		} else {
			c.add(x.log)
		}
	}
}
