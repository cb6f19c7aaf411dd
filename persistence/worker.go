package persistence

import (
	"slices"

	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/segment"
)

// schedule gives l to a sync worker, unless one works on it already. Several
// segments are synced at the same time, one log's never.
func (q *writeQueue) schedule(l *Log) {
	if !l.appends.working {
		l.appends.working = true
		q.pools[l.homeIndex()].add(l)
	}
}

// work is a sync worker's turn at l: what waits in it is written together
// and synced with one sync.
func (q *writeQueue) work(l *Log, g *group) {
	q.mu.Lock()
	defer q.dispatch()
	g.take(l)
	if !q.health.Stopped() && l.Offline() == nil {
		q.mu.Unlock()
		err := q.timed(l, func() error { return g.store(q) })
		q.mu.Lock()
		q.failUnlessOffline(l, err)
	}
	if l.Offline() != nil && g.bundle == nil {
		g.bundle = l.bundles.take() // for dropOffline
	}
	g.hand(q)
	l.appends.working = false
	if l.appends.todo != nil || l.appends.flushDue && l.appends.syncing == nil {
		q.schedule(l)
	}
}

// group is what one worker does for one log in one go.
type group struct {
	log    *Log
	parts  []*part
	bytes  int // of their payloads
	frames []segment.Frame
	shares []segment.Share
	metas  []byte
	lazy   bool // the policy of the log
	flush  bool // the lazy interval is over
	strict bool // some part is acknowledged after the commit only
	acked  int  // parts acknowledged after the write
	bundle *bundle
	// flushed are told when the bundles are committed.
	flushed []chan error
}

// take collects what waits in l; q.mu is held.
func (g *group) take(l *Log) {
	g.log, g.parts, g.bytes, g.acked, g.bundle = l, g.parts[:0], 0, 0, nil
	g.flush, l.appends.flushDue = l.appends.flushDue, false
	g.flushed, l.appends.flushed = l.appends.flushed, nil
	g.strict, g.lazy = l.appends.strict > 0, l.appends.flush.IsInterval()
	g.gather()
}

// gather adds the parts that no worker has taken, until the group is full; q.mu is held.
func (g *group) gather() {
	p := g.log.appends.todo
	for ; p != nil && g.bytes < layout.GroupBytes; p = p.next {
		if p.synced {
			continue
		}
		g.parts = append(g.parts, p)
		g.bytes += p.w.payloadBytes()
	}
	for p != nil && p.synced {
		p = p.next
	}
	g.log.appends.todo = p
}

// store writes and syncs; no lock is held.
func (g *group) store(q *writeQueue) error {
	l := g.log
	if err := g.write(q); err != nil {
		return err
	}
	if g.lazy {
		if err := g.fsyncIfAsked(q); err != nil {
			return err
		}
		g.acknowledge(q)
		if g.acked == len(g.parts) {
			g.syncBeside(q)
			return nil
		}
		g.belated(q)
		q.awaitSync(l) // one after the other: commits keep the order of the log
	}
	if l.index.Segs.Dirty() {
		if err := l.index.Segs.Sync(); err != nil {
			return err
		}
	}
	g.bundle = l.bundles.take()
	return nil
}

// write appends the frames of the group. A direct write may wait for the disk: what has come
// meanwhile is written, too, and shares the sync instead of waiting for it and for its own.
func (g *group) write(q *writeQueue) error {
	written := 0
	for n := 1; written < len(g.parts); n++ {
		parts := g.parts[written:]
		written = len(g.parts)
		if slices.ContainsFunc(parts, func(p *part) bool { return p.w.roll && p.w.err == nil }) {
			if err := g.log.index.Segs.Seal(); err != nil {
				return err
			}
		}
		g.build(parts)
		direct, put := g.direct(parts), g.log.index.Segs.Append
		if direct {
			put = g.log.index.Segs.AppendDirect
		}
		if err := put(g.frames); err != nil {
			return err
		}
		at := 0
		for _, p := range parts {
			at = g.place(p, at)
		}
		if direct && n < groupWrites {
			q.mu.Lock()
			if !g.log.appends.flush.IsInterval() { // the policy may have changed
				g.gather()
			}
			q.mu.Unlock()
		}
	}
	return nil
}

// direct says whether parts are to pass the page cache by.
func (g *group) direct(parts []*part) bool {
	return !g.lazy && !slices.ContainsFunc(parts, func(p *part) bool { return !p.w.Direct }) && g.log.index.Segs.PrefersDirect()
}

// build makes the frames of parts.
func (g *group) build(parts []*part) {
	clear(g.frames)
	g.frames, g.shares, g.metas = g.frames[:0], g.shares[:0], g.metas[:0]
	for _, p := range parts {
		w := p.w
		if w.err != nil {
			continue
		}
		shares := 0
		if w.segs && len(w.Appends) > 1 && !w.Each {
			shares = len(w.Appends)
			for i := range w.Appends {
				g.shares = append(g.shares, segment.Share{GID: w.Appends[i].Log.index.GID, Base: w.Appends[i].Base})
			}
		}
		all := g.shares[len(g.shares)-shares:]
		for i := range w.Appends {
			a := &w.Appends[i]
			if a.Log != g.log || !w.segs {
				continue
			}
			f := a.frame(w)
			f.Shares = all
			if i == 0 {
				f.Meta = g.meta(w)
			}
			if a.Anew {
				f.Kind = segment.Anew
			}
			g.frames = append(g.frames, f)
		}
		if len(w.Appends) == 0 && len(w.parts) == 1 {
			g.frames = append(g.frames, segment.Frame{Kind: segment.Change, Meta: g.meta(w), Write: w.id})
		}
	}
}

// meta encodes the changes of w behind each other in one buffer.
func (g *group) meta(w *Write) []byte {
	if len(w.Sets)+len(w.Deletes)+len(w.Trims) == 0 {
		return nil
	}
	from := len(g.metas)
	g.metas = w.appendMeta(g.metas)
	return g.metas[from:len(g.metas):len(g.metas)]
}

// place notes where the frames of p, from number at on, have come to lie.
func (g *group) place(p *part, at int) int {
	w := p.w
	if w.err != nil {
		return at
	}
	for i := range w.Appends {
		if a := &w.Appends[i]; a.Log == g.log && w.segs {
			a.at = g.frames[at].At
			p.pos = g.frames[at].End
			at++
		}
	}
	if len(w.Appends) == 0 && len(w.parts) == 1 {
		p.pos = g.frames[at].End
		at++
	}
	return at
}

// hand gives what is safe to the committer; q.mu is held.
func (g *group) hand(q *writeQueue) {
	q.commitSynced(g.bundle, g.flushed)
	for _, p := range g.parts[g.acked:] {
		p.synced = true
	}
	q.release(g.log)
	clear(g.frames)
	clear(g.parts)
}
