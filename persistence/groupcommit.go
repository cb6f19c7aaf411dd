package persistence

import "time"

const (
	// commitInterval is the least time between the starts of two commits while writes
	// arrive in a steady stream.
	commitInterval = time.Millisecond
	// backoffMax is how many commits go without a delay after delays have been useless.
	backoffMax = 1024
)

// commitDelay decides whether a commit waits for more writes to share its fsync.
//
// On a fast disk the committer would otherwise run thousands of commits a second with two
// or three writes each, and every one costs an fsync and a round of wake-ups. A delay helps
// only where writers do not wait for their acknowledgements. Where they do, they are all
// queued early and nothing arrives towards its end; then the delay is dropped, with backoff.
type commitDelay struct {
	last    time.Time // start of the previous commit
	skip    int       // commits left without a delay
	backoff int
}

// before returns how long the commit that could start now should wait. shared says
// whether the previous one held several writes.
func (d *commitDelay) before(now time.Time, shared bool) time.Duration {
	wait := commitInterval - now.Sub(d.last)
	d.last = now
	if d.skip > 0 {
		d.skip--
		return 0
	}
	if !shared || wait < commitInterval/4 {
		return 0
	}
	return wait
}

// after notes the end of a delay, and when the last write arrived.
func (d *commitDelay) after(now, arrived time.Time) {
	if now.Sub(arrived) < now.Sub(d.last)/2 {
		d.backoff /= 2
	} else {
		d.skip, d.backoff = d.backoff, min(2*d.backoff+1, backoffMax)
	}
	d.last = now
}
