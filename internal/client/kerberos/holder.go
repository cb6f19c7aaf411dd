package kerberos

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

const (
	// refreshRetry is the pause after a failed refresh while the old ticket is still valid.
	refreshRetry = 10 * time.Second
	// refreshWait is how long callers wait for a refresh if the old ticket is still valid, or
	// if the last one found no KDC.
	refreshWait = time.Second
)

// errStillFetching says that the caller's context ended before the KDC answered.
var errStillFetching = errors.New("no answer so far")

// fetchFunc returns a valid ticket, newer than current (which may be nil) if it can.
type fetchFunc func(ctx context.Context, current *ticket) (*ticket, error)

// ticketHolder keeps one ticket fresh for any number of callers. Its zero value is ready.
//
// At most one fetch runs at a time, and no caller can cancel it: a slow KDC's answer then serves
// the next caller, and the rejection of a key is never missed. The transport's timeout ends it.
type ticketHolder struct {
	mu       sync.Mutex
	ticket   *ticket
	err      error         // of the last fetch
	retryAt  time.Time     // until then, a valid ticket is used without a refresh
	fetching chan struct{} // closed when the running fetch ends; nil if there is none
	began    time.Time     // of the last fetch
}

// get fails only if no valid ticket remains, so that a short outage of the KDC goes unnoticed.
func (h *ticketHolder) get(ctx context.Context, now func() time.Time, fetch fetchFunc) (*ticket, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ticket.fresh(now()) || h.ticket.valid(now()) && now().Before(h.retryAt) {
		return h.ticket, nil
	}
	if h.fetching == nil {
		h.start(now, fetch)
	}
	finished := h.await(ctx, now())
	switch {
	case h.ticket.valid(now()):
		return h.ticket, nil
	case h.err != nil:
		return nil, h.err
	case finished:
		return nil, errors.New("the KDC's new ticket is no longer valid; check that the clocks agree (NTP)")
	}
	return nil, errStillFetching
}

// start is called with the lock.
func (h *ticketHolder) start(now func() time.Time, fetch fetchFunc) {
	h.fetching, h.began = make(chan struct{}), now()
	current := h.ticket
	crashed := func(err error) { h.finish(nil, err, now()) }
	task.Go(task.Logged(nil, "request for a Kerberos ticket", crashed), func() {
		t, err := fetch(context.Background(), current)
		h.finish(t, err, now())
	})
}

func (h *ticketHolder) finish(t *ticket, err error, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.err = err; err == nil {
		h.ticket = t
	}
	if h.ticket.valid(now) {
		h.retryAt = h.ticket.nextRefresh(now)
	}
	close(h.fetching)
	h.fetching = nil
}

// await waits for the running fetch. It is called with the lock, and releases it meanwhile.
func (h *ticketHolder) await(ctx context.Context, now time.Time) (finished bool) {
	var enough <-chan time.Time
	if left := refreshWait - now.Sub(h.began); h.ticket.valid(now.Add(2*refreshWait)) || Unreachable(h.err) {
		enough = time.After(left)
	}
	done := h.fetching
	h.mu.Unlock()
	defer h.mu.Lock()
	select {
	case <-done:
		return true
	case <-enough:
	case <-ctx.Done():
	}
	return false
}
