package broker

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/backoff"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/persistence/record"
)

// broadcast wakes all who wait, again and again.
type broadcast struct {
	mu sync.Mutex
	ch chan struct{}
}

// next is closed by the next wake.
func (b *broadcast) next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch == nil {
		b.ch = make(chan struct{})
	}
	return b.ch
}

func (b *broadcast) wake() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch != nil {
		close(b.ch)
		b.ch = nil
	}
}

// registrar has the cluster know of this node.
type registrar struct {
	*loop
	founders atomic.Pointer[[]int32]
	// stale: the store is an old copy of what it once was; nothing in it counts
	// before a leader has brought it up.
	stale atomic.Bool
	// lives is an offset of the metadata behind which this life of the node has
	// begun; 0: not known yet. The follower's alone.
	lives record.Offset

	mu   sync.Mutex
	host string
	port int32
	// listeners are those beside host and port; see controller.Broker.
	listeners string
	version   int       // of what is to be told
	known     int       // of what has been told
	since     int       // what was told before counts for nothing
	old       time.Time // see outdatedAt
	told      broadcast
}

// broker is this node as the metadata has it.
func (r *registrar) broker(b *Broker) controller.Broker {
	r.mu.Lock()
	defer r.mu.Unlock()
	is := controller.Broker{
		Node: b.env.Settings.Node, Name: b.env.Name, Host: r.host, Port: r.port, Listeners: r.listeners, Rack: b.env.Settings.Rack,
		Store: b.env.StoreID, Incarnation: b.env.Incarnation, ControllerOnly: b.env.Settings.ControllerOnly,
	}
	if b.env.Sequence != nil {
		is.Sequence = b.env.Store.OpenedAt() // an old copy would soon have reached what it once was
	}
	return is
}

// renew has the node registered once more.
func (r *registrar) renew() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.version++
}

// pending is the version to be told, and whether the cluster lacks it.
func (r *registrar) pending() (version int, pending bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.version, r.version != r.known
}

var registerBackoff = backoff.Policy{Min: 100 * time.Millisecond, Max: 2 * time.Second}

// keepRegistered is an incarnation of broker/registration: it registers the node, and
// again with each change.
func (b *Broker) keepRegistered(in *incarnation) {
	r, ctx := &b.registrar, in.ctx
	if r.registered() {
		b.announceRegistered() // the last incarnation may not have got to it
	}
	failures, warned := 0, false
	for r.proceed(ctx) {
		version, pending := r.pending()
		if !pending {
			select {
			case <-r.wake:
			case <-ctx.Done():
			}
			continue
		}
		stale, err := b.register(in)
		if err != nil {
			b.env.Log.Debug("broker registration failed; retrying", "err", err, "retry_in", registerBackoff.Delay(failures))
			if !warned && b.forsaken() {
				warned = true
				b.env.Log.Error(b.Obstacle())
			}
			_ = registerBackoff.Wait(ctx, failures) // the loop checks ctx
			failures++
			continue
		}
		failures = 0
		if stale {
			r.stale.Store(true)
		}
		r.mu.Lock()
		r.known = version
		r.mu.Unlock()
		b.announceRegistered()
	}
}

func (b *Broker) announceRegistered() {
	b.registrar.told.wake()
	b.follow.nudge() // partitions wait for it
	b.remember(b.image().Founders)
}

func (r *registrar) place(host string, port int32, listeners string) {
	r.mu.Lock()
	r.host, r.port, r.listeners = host, port, listeners
	r.version++
	r.mu.Unlock()
	r.wake.ring()
}

// registered says whether the cluster knows of this run of the node.
func (r *registrar) registered() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.known > 0 && r.known >= r.since
}

// outdated takes note that the store is an old copy. Whoever has registered the node
// may have been the node itself, alone.
func (r *registrar) outdated() {
	r.stale.Store(true)
	r.mu.Lock()
	r.version++
	r.since, r.old = r.version, time.Now()
	r.mu.Unlock()
	r.wake.ring()
}

// outdatedAt is since when the store is known to be an old copy; zero: it is none.
func (r *registrar) outdatedAt() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.old
}

func (r *registrar) await(ctx context.Context) error {
	r.mu.Lock()
	want := r.version
	r.mu.Unlock()
	for {
		next := r.told.next()
		r.mu.Lock()
		known := r.known
		r.mu.Unlock()
		if known >= want {
			return nil
		}
		select {
		case <-next:
		case <-ctx.Done():
			return fmt.Errorf("this node is not registered with the controller yet: %w", ctx.Err())
		}
	}
}
