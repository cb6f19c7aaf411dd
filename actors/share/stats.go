package share

import (
	"maps"
	"sync"
)

// ArchiveStats count the records of a topic that a share group has archived on this node.
type ArchiveStats struct {
	// Group and Topic are "" in the sum of those beyond the limit on their number.
	Group, Topic string
	// DeliveryLimit, Rejected and Unreadable are the archived records by cause.
	DeliveryLimit, Rejected, Unreadable int64
	// DeadLetters have been written; Pending records wait for theirs.
	DeadLetters, Pending int64
}

const (
	// statsMax bounds the pairs of group and topic that are counted apart.
	statsMax = 1000
	// linesPerMinute bounds what is logged of one pair.
	linesPerMinute = 60
)

// tally holds the ArchiveStats. They outlive the actor, and any goroutine may read them.
type tally struct {
	mu      sync.Mutex
	entries map[[2]string]*tallyEntry // by group and topic
}

type tallyEntry struct {
	ArchiveStats
	minute            int64
	lines, suppressed int
}

// ArchiveStats returns the counts in no order.
func (r Ref) ArchiveStats() (all []ArchiveStats) {
	if r.s == nil {
		return nil
	}
	r.s.tally.mu.Lock()
	defer r.s.tally.mu.Unlock()
	for _, e := range r.s.tally.entries {
		all = append(all, e.ArchiveStats)
	}
	return all
}

// entry begins at zero if it is new, so that a monitor sees the first archived record as an increase.
func (t *tally) entry(group, topic string) *tallyEntry {
	t.mu.Lock()
	defer t.mu.Unlock()
	key := [2]string{group, topic}
	if t.entries[key] == nil && len(t.entries) >= statsMax {
		key = [2]string{}
	}
	if t.entries[key] == nil {
		t.entries[key] = &tallyEntry{ArchiveStats: ArchiveStats{Group: key[0], Topic: key[1]}}
	}
	return t.entries[key]
}

func (t *tally) add(p *part, s ArchiveStats) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := p.stats
	e.DeliveryLimit += s.DeliveryLimit
	e.Rejected += s.Rejected
	e.Unreadable += s.Unreadable
	e.DeadLetters += s.DeadLetters
	e.Pending += s.Pending
}

func (t *tally) pending(p *part, change int64) { t.add(p, ArchiveStats{Pending: change}) }

// mayLog reports whether a line about p is within the limit, and how many before it were not.
func (t *tally) mayLog(p *part, nowMillis int64) (ok bool, suppressed int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := p.stats
	if minute := nowMillis / 60_000; minute != e.minute {
		e.minute, e.lines = minute, 0
	}
	if e.lines++; e.lines > linesPerMinute {
		e.suppressed++
		return false, 0
	}
	suppressed, e.suppressed = e.suppressed, 0
	return true, suppressed
}

// forget drops the counts of a group that was deleted or reset.
func (t *tally) forget(group string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.entries, func(key [2]string, _ *tallyEntry) bool { return key[0] == group })
}
