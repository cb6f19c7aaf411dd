package harness

import (
	"bytes"
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/check"
	"github.com/sluicehq/sluice/internal/load/checker"
	"github.com/sluicehq/sluice/internal/task"
)

// Disturber does a fault whenever so many more transactions have ended, one after
// the other.
type Disturber struct {
	every int64         // 0: never
	ends  atomic.Int64  // EndTxn requests that were answered
	kicks chan struct{} // it is time for a fault
	quit  chan struct{}
	done  chan struct{}
	Count int // of faults; to be read after calm
}

// Disturb has do called with the number of the fault.
func Disturb(every int, do func(number int)) *Disturber {
	d := &Disturber{every: int64(every), kicks: make(chan struct{}, 1), quit: make(chan struct{}), done: make(chan struct{})}
	go func() {
		defer close(d.done)
		for {
			select {
			case <-d.kicks:
				do(d.Count)
				d.Count++
			case <-d.quit:
				return
			}
		}
	}()
	return d
}

// Ended is called when a transaction has ended.
func (d *Disturber) Ended() {
	if n := d.ends.Add(1); d.every > 0 && n%d.every == 0 {
		task.Notify(d.kicks) // dropped while one is at work
	}
}

// Calm ends the faults.
func (d *Disturber) Calm() {
	close(d.quit)
	<-d.done
}

// SyncBuffer is a buffer that may be read while a process writes to it.
type SyncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *SyncBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *SyncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// Transact writes the transactions of w, ends the faults with calm, and says whether
// every promise was kept.
func Transact(t *testing.T, ctx context.Context, w check.Workload, calm func(), faults, messages func() string) {
	t.Helper()
	from := time.Now()
	h, err := check.Run(ctx, w)
	took := time.Since(from)
	if err != nil {
		t.Fatalf("after %v: %v\n%s", took, err, messages())
	}
	calm()
	settle, done := context.WithTimeout(ctx, 3*w.Timeout)
	defer done()
	if err := check.Settle(settle, w); err != nil {
		t.Errorf("hangs: %v\n%s", err, messages())
	}
	reads, err := check.Read(ctx, w)
	if err != nil {
		t.Fatalf("%v\n%s", err, messages())
	}
	r := checker.Judge(h, reads)
	countRecords(h, r)
	t.Logf("%v: %s%s", took.Round(time.Millisecond), r, faults())
	if !r.OK() {
		t.Errorf("promises were broken\n%s", messages())
	}
	if r.Transactions != w.Transactions || r.Committed < w.Transactions/4 {
		t.Errorf("%d transactions, %d of them committed, want %d", r.Transactions, r.Committed, w.Transactions)
	}
}
