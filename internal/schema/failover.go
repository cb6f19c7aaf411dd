package schema

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

// How long a server has before the next one is asked as well. readHedge is well below refreshTimeout.
// Sending a change twice is safe: registering is idempotent, and deletions name their version.
const readHedge, writeHedge = 300 * time.Millisecond, 3 * time.Second

type sendFunc = func(ctx context.Context, method, path string, body []byte) ([]byte, error)

// failover sends requests to the servers of one registry, beginning with the one that answered last.
type failover struct {
	servers   []sendFunc
	preferred atomic.Int64
}

type attempt struct {
	server int
	body   []byte
	err    error
}

// final reports whether another server would say the same.
func (a attempt) final() bool {
	refusal, ok := errors.AsType[*Error](a.err)
	return a.err == nil || ok && outageOf(a.err) == nil && refusal.Code != http.StatusNotFound && refusal.Status() != http.StatusUnauthorized
}

func (f *failover) send(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	var running task.Group
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	hedge, patience := writeHedge, writeHedge
	if method == http.MethodGet {
		hedge = readHedge
	}
	if path == contextsPath { // which many registries lack
		patience = readHedge
	}
	var outages, refusal error
	first, results := int(f.preferred.Load()), make(chan attempt, len(f.servers))
	for started, ended := 0, 0; ended < len(f.servers); {
		if started < len(f.servers) {
			a := attempt{server: (first + started) % len(f.servers), err: ErrUnavailable}
			if started++; ctx.Err() == nil && refusal == nil {
				f.preferred.Store(int64(a.server)) // so that callers with little time get past hung servers too
			}
			running.Start(func() {
				defer func() { results <- a }()
				a.body, a.err = f.servers[a.server](ctx, method, path, body)
			})
		}
		wait, last := hedge, started == len(f.servers) && refusal != nil
		if last {
			wait = patience
		}
		select {
		case a := <-results:
			switch ended++; {
			case a.final():
				f.preferred.Store(int64(a.server))
				return a.body, a.err
			case outageOf(a.err) == nil:
				refusal = a.err
			case outages == nil:
				outages = a.err
			default:
				outages = fmt.Errorf("%w; %w", outages, a.err)
			}
		case <-time.After(wait):
			if last {
				return nil, refusal
			}
		}
	}
	if refusal != nil {
		return nil, refusal
	}
	return nil, outages
}
