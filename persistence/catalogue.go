package persistence

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/segment"
)

// catalogue is the set of logs: it creates, finds and deletes them.
type catalogue struct {
	*logEnv
	witness *witness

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
	state := o.statePrefixes(l.gid)
	if l.flush == o.Flush && slices.EqualFunc(l.state, state, bytes.Equal) {
		return l, nil
	}
	if err := c.queue.change(l, registration{name: name, flush: o.Flush, state: state}); err != nil {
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
	if err := c.queue.flushLazy(); err != nil {
		return err
	}
	c.queue.refuse(l)
	r := registration{name: name, flush: Always, deleted: true}
	if err := c.queue.Do(&Write{Sets: []KV{{registryKey(l.gid), r.encode()}}, after: l}); err != nil {
		return err
	}
	c.remove(l)
	return nil
}

// newLog makes the log, a channel's with its first segment, so that its name
// survives even the loss of Badger. A node has thousands of partitions, and most
// are idle: theirs begins when it is needed, and the witness notes their names.
func (c *catalogue) newLog(gid uint32, r registration, begin bool) (*Log, error) {
	l, err := c.attach(gid, r)
	if err != nil {
		return l, err
	}
	if !begin {
		return l, c.witness.name(gid, r.name)
	}
	if err := l.segs.Begin(); err != nil {
		return nil, err
	}
	return l, l.segs.Sync()
}

// attach makes the value for a log that is, or will be, on disk.
func (c *catalogue) attach(gid uint32, r registration) (*Log, error) {
	l := &Log{logEnv: c.logEnv, name: r.name, gid: gid, flush: r.flush, state: r.state}
	l.raft.Store(isRaft(gid, r.state))
	segs, err := segment.Open(c.dir.files, c.dir.segmentDir(), gid, segment.Options{
		Bytes:  c.opt.SegmentBytes,
		Faults: c.opt.Faults,
		Log:    c.opt.Log,
		State:  l.stateFrame,
		Cipher: c.dir.cipher,
	})
	if l.segs = segs; err == nil {
		l.packs.segs, err = l.openRuns(packFolder(segs.Folder()), logindex.PackSegments)
	}
	return l, err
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
	c.logs[l.name], c.gids[l.gid] = l, l
	if isRaft(l.gid, l.state) {
		c.raft[l.gid] = true
	}
	c.nextGID = max(c.nextGID, l.gid+1)
}

// remove forgets a log whose deletion is committed, and has its space reclaimed.
func (c *catalogue) remove(l *Log) {
	c.mu.Lock()
	if c.logs[l.name] == l { // a renewed log has a successor of its name
		delete(c.logs, l.name)
	}
	delete(c.gids, l.gid)
	delete(c.raft, l.gid)
	c.mu.Unlock()
	c.queue.unregister(l)
	l.start.Store(int64(removedStart))
	c.tender.forget(l.gid)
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
	return slices.SortedFunc(maps.Values(c.logs), func(a, b *Log) int { return int(a.gid) - int(b.gid) })
}

// unusedGID is the gid that the next new log gets.
func (c *catalogue) unusedGID() uint32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nextGID
}

// reserveBelow keeps new logs from getting a gid below next.
func (c *catalogue) reserveBelow(next uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nextGID = max(c.nextGID, next)
}

// inFlight is the bytes of all appends that are not acknowledged yet.
func (c *catalogue) inFlight() (bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.logs {
		bytes += l.flight.Load()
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
		return holdsBoth
	case topics:
		return holdsTopics
	case channels:
		return holdsChannels
	}
	return holdsNone
}
