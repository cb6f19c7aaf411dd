package logcleaner

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/membudget"
)

type configs map[string]string

func (c configs) value(name string) string { return c[name[len("log.cleaner."):]] }

func acquire(t *testing.T, p *Pool) *Slot {
	t.Helper()
	s, err := p.Acquire(t.Context())
	if err != nil {
		t.Error(err)
	}
	return s
}

func TestThreadsShareTheBufferWithinTheBudget(t *testing.T) {
	for _, c := range []struct {
		configs configs
		budget  int64
		want    share
	}{
		{nil, 1 << 40, share{1, 128 << 20, 512 << 10}},
		{nil, 3 << 20, share{1, 3 << 20, 192 << 10}},
		{configs{"threads": "2", "dedupe.buffer.size": "16777216"}, 24 << 20, share{2, 8 << 20, 256 << 10}},
		{configs{"threads": "1000"}, 1 << 20, share{2, 512 << 10, 32 << 10}},
		{configs{"threads": "0", "dedupe.buffer.size": "1", "io.buffer.size": "1"}, 1 << 20, share{1, memoryMin, readMin}},
	} {
		if got := ParseConfig(c.configs.value).share(c.budget); got != c.want {
			t.Errorf("%v in %d bytes: got %+v, want %+v", c.configs, c.budget, got, c.want)
		}
	}
}

func TestMoreThreadsWaitForTheMemoryOfARunningPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, memory := configs{}, membudget.NewPool(4<<20)
		p := NewPool(c.value, memory)
		expect := func(running, waiting int) {
			t.Helper()
			synctest.Wait()
			if s, used := p.Stats(), memory.Stats().Used; s.Running != running || s.Waiting != waiting || used != 4<<20 {
				t.Fatalf("got %+v in %d bytes, want %d running and %d waiting in 4 MiB", s, used, running, waiting)
			}
		}
		first := acquire(t, p)
		c["threads"] = "2"
		ctx, cancel := context.WithCancel(t.Context())
		for range 3 {
			go func() { _, _ = p.Acquire(ctx) }()
		}
		expect(1, 3)
		first.Release()
		expect(2, 1)
		cancel()
		expect(2, 0)
	})
}

func TestTheThrottleLimitsAllThreadsTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := NewPool(configs{"threads": "2", "io.max.bytes.per.second": "1000"}.value, nil), time.Now()
		var passes sync.WaitGroup
		for range 2 {
			passes.Go(func() {
				s := acquire(t, p)
				for range 10 {
					if err := s.Charge(t.Context(), IO{Read: 1000, Written: 500}, func() {}); err != nil {
						t.Error(err)
					}
				}
			})
		}
		passes.Wait()
		if took := time.Since(began); took != 30*time.Second {
			t.Errorf("30,000 bytes at 1,000 a second took %v", took)
		}
	})
}

func TestAThrottledPassReportsProgressAndNoticesANewRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := configs{"io.max.bytes.per.second": "1"}, time.Now()
		err := acquire(t, NewPool(c.value, nil)).Charge(t.Context(), IO{Read: 1 << 20}, func() {
			if time.Since(began) == 3*time.Second {
				clear(c)
			}
		})
		if took := time.Since(began); err != nil || took != 3*time.Second {
			t.Errorf("the throttle was lifted after 3s, and the pass went on after %v: %v", took, err)
		}
	})
}

func TestOverduePartitionsGoFirstButStarveNobody(t *testing.T) {
	now := time.Unix(1000, 0)
	none, ahead, late, later := time.Time{}, now.Add(time.Second), now.Add(-time.Second), now.Add(-time.Minute)
	p := &Pool{waiting: []waiter{{deadline: none}, {deadline: ahead}, {deadline: late}, {deadline: later}}}
	for turn := range overtakenMax + 2 {
		want, special := map[int]time.Time{0: later, overtakenMax: none, overtakenMax + 1: ahead}[turn]
		if !special {
			want = late
		}
		if got := p.next(now).deadline; !got.Equal(want) {
			t.Fatalf("turn %d goes to the deadline %v, want %v", turn, got, want)
		}
		p.waiting = append(p.waiting, waiter{deadline: late})
	}
}
