package supervise

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	checkEvery = time.Second
	// missedChecks is how many checks must be left out before Monitor does them.
	missedChecks = 3
	// An actor is down or stuck once this many calls of Check in a row have seen it so. They
	// are counted, not timed: a process that was starved of CPU must not report its actors as stuck.
	downChecks, stuckChecks = 2, 4
	// After hungChecks a stuck actor is not expected to go on by itself.
	hungChecks = 60
	// It is crash-looping after len(actorHealth.failures) failures within loopWindow, until it has
	// run for loopCalm.
	loopWindow, loopCalm = time.Minute, 15 * time.Second
)

// actorHealth is what Check remembers of an actor.
type actorHealth struct {
	failures [3]time.Time // the newest first
	received int64
	checks   int // in a row that saw no progress
}

func (h *actorHealth) failed(at time.Time) {
	copy(h.failures[1:], h.failures[:])
	h.failures[0] = at
}

// Problems lists what is wrong with any actor of the tree, by path.
func (t *Tree) Problems() []health.Problem { return t.problems(func(*part) {}) }

// Check counts one check for every actor and all pending Work, and returns the Problems.
// One caller calls it, about once a second.
func (t *Tree) Check() []health.Problem {
	t.checked.Store(true)
	return t.problems(t.age)
}

// Monitor stands in while nobody calls Check, and passes the Problems to report: a node may have
// no watchdog, and a watchdog cannot report its own failure. It returns when done is closed.
func (t *Tree) Monitor(done <-chan struct{}, report func([]health.Problem)) {
	missed := 0
	for !task.WaitAtMost(done, checkEvery) {
		missed++
		if t.checked.Swap(false) {
			missed = 0
		}
		if missed >= missedChecks {
			report(t.problems(t.age))
		}
	}
}

// problems calls visit for each actor before it checks it. A temporary actor affects only its client.
func (t *Tree) problems(visit func(*part)) (list []health.Problem) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	for _, p := range t.parts {
		if p.client == nil {
			visit(p)
			list = p.appendProblems(list, now)
		}
	}
	slices.SortFunc(list, func(a, b health.Problem) int {
		return cmp.Or(strings.Compare(a.Actor, b.Actor), strings.Compare(a.Reason, b.Reason))
	})
	return list
}

// age counts one check for p; t.mu is held.
func (t *Tree) age(p *part) {
	h, received := &p.health, p.meter.received.Load()
	// The first message is the start, which may take long.
	stuck := received > 0 && received == h.received && p.meter.waiting.Load() > 0
	if p.isDown() || stuck || t.faults.Paused(p.Path) {
		h.checks++
	} else {
		h.checks = 0
	}
	h.received = received
	p.eachPending((*Work).age)
}

func (p *part) isDown() bool { return p.down || p.again != nil }

func (p *part) appendProblems(list []health.Problem, now time.Time) []health.Problem {
	add := func(found health.Problem) {
		found.Actor, found.Kind, found.Reason = p.Path, p.Kind, p.Path+" "+found.Reason
		list = append(list, found)
	}
	switch h := &p.health; {
	case p.State == Failed:
		add(health.Problem{Cause: health.ActorDown, Failed: true, NeedsRestart: true, Reason: fmt.Sprintf("is FAILED (%s); see sluice actor inspect %s, then restart the node", p.Reason, p.Path)})
	case p.isDown() && h.checks >= downChecks:
		add(health.Problem{Cause: health.ActorDown, Reason: "is down: " + p.Reason})
	case h.checks >= stuckChecks:
		add(health.Problem{Cause: health.ActorDown, NeedsRestart: h.checks >= hungChecks, Reason: fmt.Sprintf("is stuck: it has finished no message for %d s", h.checks)})
	case now.Sub(h.failures[0]) < loopCalm && now.Sub(h.failures[len(h.failures)-1]) < loopWindow:
		add(health.Problem{Cause: health.ActorCrashLoop, Reason: "is crash-looping: " + p.Reason})
	default:
		p.eachPending(func(w *Work) {
			if why := w.stall(); why != "" {
				add(health.Problem{Cause: health.Stalled, Subject: w.Subject, Background: w.Background, Reason: why})
			}
		})
	}
	return list
}
