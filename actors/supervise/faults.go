package supervise

import (
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/faultpoint"
)

// PausedWarning is the Remark of an actor while it is paused.
const PausedWarning = "paused by sluice chaos"

// downReason is the Reason of an actor that KeepDown has killed.
const downReason = "killed by sluice chaos"

// EnableFaults allows Pause and KeepDown, and gives the actors their fault points.
// Call it before the first actor is spawned.
func (t *Tree) EnableFaults() {
	t.faults, t.downUntil = faultpoint.New(), map[string]time.Time{}
}

// Faults is nil unless EnableFaults was called.
func (t *Tree) Faults() *faultpoint.Set {
	if t == nil {
		return nil
	}
	return t.faults
}

// Pause keeps the actor at path and all below it, also those spawned later, from receiving
// messages. No goroutine blocks for that, so a paused actor can still be stopped.
// Pauses of one path must not overlap.
func (t *Tree) Pause(path string) (resume func(), err error) {
	if _, err := t.find(path); err != nil {
		return nil, err
	}
	unmark := t.faults.Pause(path)
	t.holdMailboxes()
	return func() {
		unmark()
		t.holdMailboxes()
	}, nil
}

func (t *Tree) holdMailboxes() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.parts {
		t.holdMailbox(p)
	}
}

// holdMailbox makes the mailbox of p follow the faults; t.mu is held.
func (t *Tree) holdMailbox(p *part) {
	if t.faults != nil {
		p.meter.mailbox.hold(p.down || t.faults.Paused(p.Path))
	}
}

// KeepDown ends the running incarnation of the actor at path, with its children, and starts
// the next one when revive is called; until only tells observers when that will be. It is not
// counted as a failure, so repeating it never leaves the actor FAILED. A temporary actor just
// ends. Calls for one path must not overlap.
func (t *Tree) KeepDown(path string, until time.Time) (revive func(), err error) {
	p, err := t.find(path)
	if err != nil {
		return nil, err
	}
	if p.client != nil {
		return func() {}, t.Kill(path, downReason)
	}
	t.mu.Lock()
	t.downUntil[path] = until
	t.mu.Unlock()
	if err := t.Restart(path); err != nil {
		t.revive(path)
		return nil, err
	}
	return func() { t.revive(path) }, nil
}

func (t *Tree) revive(path string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.downUntil, path)
	p := t.parts[path]
	if p == nil || !p.down {
		return
	}
	now := time.Now()
	p.down, p.started = false, now
	p.State, p.Since, p.RetryAt = Running, now, time.Time{}
	t.system.Root.Send(p.pid, revived{})
	t.holdMailbox(p)
}

// applyFaults is the last step of starting p. It reports whether p stays down; t.mu is held.
func (t *Tree) applyFaults(p *part) (down bool) {
	until, down := t.downUntil[p.Path]
	if p.down = down; down {
		p.health.failed(p.Since)
		p.State, p.Reason, p.Stack, p.FailedAt, p.RetryAt = Backoff, downReason, "", p.Since, until
	}
	t.holdMailbox(p)
	return down
}

// Suspended reports whether a fault keeps the actor at path from answering.
func (t *Tree) Suspended(path string) bool {
	if t.faults == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for down := range t.downUntil {
		if path == down || strings.HasPrefix(path, down+"/") {
			return true
		}
	}
	return t.faults.Paused(path)
}

// revived starts an actor that was kept down and has no other message waiting.
type revived struct{}

// hold stops or resumes the delivery of user messages.
func (b *mailbox) hold(held bool) {
	b.mu.Lock()
	wake := b.held && !held && b.wake()
	b.held = held
	b.mu.Unlock()
	if wake {
		b.dispatcher.Schedule(b.work)
	}
}
