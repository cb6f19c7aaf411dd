package persistence

import "time"

const (
	// commitInterval is the least time between the starts of two commits while writes
	// arrive in a steady stream.
	commitInterval = time.Millisecond
	// commitCheap is the duration below which a commit is not worth sharing. Under the
	// clock of testing/synctest, where a delay could wait for ever, every commit is that short.
	commitCheap = 25 * time.Microsecond
	// backoffMax is how many commits go without a delay after delays have been useless.
	backoffMax = 1024
)

// commitDelay decides whether a Badger commit waits for more writes to share its fsync.
//
// On a fast disk the committer would otherwise run thousands of commits a second with two
// or three writes each, and every one costs an fsync and a round of wake-ups. A delay helps
// only where writers do not wait for their acknowledgements. Where they do, they are all
// queued early and nothing arrives towards its end; then the delay is dropped, with backoff.
type commitDelay struct {
	last    time.Time // start of the previous commit
	shared  bool      // it held several writes, and was not cheap
	skip    int       // commits left without a delay
	backoff int
}

// before returns how long the commit that could start now should wait.
func (d *commitDelay) before(now time.Time) time.Duration {
	wait := commitInterval - now.Sub(d.last)
	d.last = now
	if d.skip > 0 {
		d.skip--
		return 0
	}
	if !d.shared || wait < commitInterval/4 {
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

// committed notes the end of a commit of so many writes.
func (d *commitDelay) committed(now time.Time, writes int) {
	d.shared = writes > 1 && now.Sub(d.last) >= commitCheap
}
