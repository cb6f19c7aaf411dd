package supervise

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// An actor is down or stuck once this many calls of Unhealthy in a row have seen it so. They
	// are counted, not timed: a process that was starved of CPU must not blame its actors.
	downChecks, stuckChecks = 2, 4
	// It is crash-looping after len(health.failures) failures within loopWindow, until it has
	// run for loopCalm.
	loopWindow, loopCalm = time.Minute, 15 * time.Second
)

// health is what Unhealthy remembers of an actor.
type health struct {
	failures [3]time.Time // the newest first
	received int64
	checks   int // in a row that saw no progress
}

func (h *health) failed(at time.Time) {
	copy(h.failures[1:], h.failures[:])
	h.failures[0] = at
}

// Unhealthy is an actor that does not do its work.
type Unhealthy struct {
	Path string
	// Down is false for one that runs now, but keeps failing.
	Down bool
	Why  string
}

// Unhealthy lists the actors at and below path that are down, stuck or crash-looping, by path.
// One caller calls it, about once a second.
func (t *Tree) Unhealthy(path string) (list []Unhealthy) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, below := time.Now(), path+"/"
	for id, p := range t.parts {
		if p.client != nil || id != path && !strings.HasPrefix(id, below) {
			continue
		}
		h, received := &p.health, p.meter.received.Load()
		down := p.down || p.again != nil
		// The first message is the start, which may take long.
		if stuck := received > 0 && received == h.received && p.meter.waiting.Load() > 0 || t.faults.Paused(id); down || stuck {
			h.checks++
		} else {
			h.checks = 0
		}
		h.received = received
		switch {
		case down && h.checks >= downChecks:
			list = append(list, Unhealthy{id, true, "is down: " + p.Reason})
		case h.checks >= stuckChecks:
			list = append(list, Unhealthy{id, true, fmt.Sprintf("is stuck: it has finished no message for %d s", h.checks)})
		case now.Sub(h.failures[0]) < loopCalm && now.Sub(h.failures[len(h.failures)-1]) < loopWindow:
			list = append(list, Unhealthy{id, false, "is crash-looping: " + p.Reason})
		}
	}
	slices.SortFunc(list, func(a, b Unhealthy) int { return strings.Compare(a.Path, b.Path) })
	return list
}
