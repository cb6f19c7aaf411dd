package persistence

import (
	"fmt"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
)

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
