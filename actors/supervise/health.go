package supervise

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

const (
	checkEvery = time.Second
	// missedChecks is how many checks must be left out before Monitor does them.
	missedChecks = 3
	// An actor is down or stuck once this many calls of Check in a row have seen it so. They
	// are counted, not timed: a process that was starved of CPU must not blame its actors.
	downChecks, stuckChecks = 2, 4
	// After hungChecks a stuck actor is not expected to go on by itself.
	hungChecks = 60
	// It is crash-looping after len(health.failures) failures within loopWindow, until it has
	// run for loopCalm.
	loopWindow, loopCalm = time.Minute, 15 * time.Second
)

// health is what Check remembers of an actor.
type health struct {
	failures [3]time.Time // the newest first
	received int64
	checks   int // in a row that saw no progress
}

func (h *health) failed(at time.Time) {
	copy(h.failures[1:], h.failures[:])
	h.failures[0] = at
}

// Cause is the kind of a Problem.
type Cause string

// The causes of a Problem.
const (
	Down      Cause = "actor_down"       // it does not run, or does not get to its messages
	CrashLoop Cause = "actor_crash_loop" // it runs now, but keeps failing
	Stalled   Cause = "stalled"          // it runs, but some of its Work does not get done
)

// Problem is an actor that does not do its work. All reports of a node's health are derived from these.
type Problem struct {
	Path, Kind string
	Subject    string // of stalled Work
	Cause      Cause
	Failed     bool   // it is down until somebody restarts it
	Hung       bool   // it has been stuck for hungChecks
	Background bool   // of stalled Work
	Why        string // continues a sentence that begins with Path
}

// Under reports whether the actor is at or below path.
func (p Problem) Under(path string) bool {
	return p.Path == path || strings.HasPrefix(p.Path, path+"/")
}

// Problems lists what is wrong with any actor of the tree, by path.
func (t *Tree) Problems() []Problem { return t.problems(func(*part) {}) }

// Check counts one check for every actor and all pending Work, and returns the Problems.
// One caller calls it, about once a second.
func (t *Tree) Check() []Problem {
	t.checked.Store(true)
	return t.problems(t.age)
}

// Monitor stands in while nobody calls Check, and passes the Problems to report: a node may have
// no watchdog, and a watchdog cannot report its own failure. It returns when done is closed.
func (t *Tree) Monitor(done <-chan struct{}, report func([]Problem)) {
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

// problems calls visit for each actor before it judges it. A temporary actor affects only its client.
func (t *Tree) problems(visit func(*part)) (list []Problem) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	for _, p := range t.parts {
		if p.client == nil {
			visit(p)
			list = p.appendProblems(list, now)
		}
	}
	slices.SortFunc(list, func(a, b Problem) int {
		return cmp.Or(strings.Compare(a.Path, b.Path), strings.Compare(a.Why, b.Why))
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

func (p *part) appendProblems(list []Problem, now time.Time) []Problem {
	add := func(found Problem) {
		found.Path, found.Kind = p.Path, p.Kind
		list = append(list, found)
	}
	switch h := &p.health; {
	case p.State == Failed:
		add(Problem{Cause: Down, Failed: true, Why: fmt.Sprintf("is FAILED (%s); see sluice actor inspect %s, then restart the node", p.Reason, p.Path)})
	case p.isDown() && h.checks >= downChecks:
		add(Problem{Cause: Down, Why: "is down: " + p.Reason})
	case h.checks >= stuckChecks:
		add(Problem{Cause: Down, Hung: h.checks >= hungChecks, Why: fmt.Sprintf("is stuck: it has finished no message for %d s", h.checks)})
	case now.Sub(h.failures[0]) < loopCalm && now.Sub(h.failures[len(h.failures)-1]) < loopWindow:
		add(Problem{Cause: CrashLoop, Why: "is crash-looping: " + p.Reason})
	default:
		p.eachPending(func(w *Work) {
			if why := w.stall(); why != "" {
				add(Problem{Cause: Stalled, Subject: w.Subject, Background: w.Background, Why: why})
			}
		})
	}
	return list
}
