package faults

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/transport"
)

// Network applies partition, delay and drop to the frames that a node receives.
// The zero value disturbs nothing.
type Network struct {
	mu    sync.Mutex // for writers of rules
	rules atomic.Pointer[[]*rule]
}

type rule struct {
	from          []int32
	fromAll       bool
	percent       float64
	delay, jitter time.Duration
}

// Filter is the node's transport.Filter. Overlapping faults add up.
func (n *Network) Filter(frame transport.Frame) (effect transport.Fate) {
	for _, r := range n.current() {
		if r.fromAll || slices.Contains(r.from, frame.From) {
			effect.Drop = effect.Drop || rand.Float64()*100 < r.percent
			effect.Delay += r.delay + rand.N(r.jitter+1)
		}
	}
	return effect
}

func (n *Network) current() []*rule {
	if rules := n.rules.Load(); rules != nil {
		return *rules
	}
	return nil
}

// Register adds the network's kinds to r. find looks up a node by name.
func (n *Network) Register(r *Registry, find func(name string) (peerhttp.Member, error)) {
	inject := func(f chaos.Fault) (func(), error) {
		added := &rule{fromAll: len(f.From) == 0, percent: f.Percent, delay: time.Duration(f.Delay), jitter: time.Duration(f.Jitter)}
		senders := f.From
		if f.Kind == chaos.Partition {
			added, senders = &rule{percent: 100}, cutOffFrom(f, r.node)
		}
		for _, name := range senders {
			m, err := find(name)
			if err != nil {
				return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
			}
			added.from = append(added.from, m.ID)
		}
		n.update(func(rules []*rule) []*rule { return append(rules, added) })
		return func() {
			n.update(func(rules []*rule) []*rule { return slices.DeleteFunc(rules, func(r *rule) bool { return r == added }) })
		}, nil
	}
	for _, kind := range []chaos.Kind{chaos.Partition, chaos.Delay, chaos.Drop} {
		r.Register(kind, inject)
	}
}

func (n *Network) update(change func([]*rule) []*rule) {
	n.mu.Lock()
	defer n.mu.Unlock()
	rules := change(slices.Clone(n.current()))
	n.rules.Store(&rules)
}

// cutOffFrom returns the nodes whose messages a partition keeps from a node in one of its groups.
func cutOffFrom(f chaos.Fault, node string) (senders []string) {
	for i, group := range f.Groups {
		if !slices.Contains(group, node) && (i == 0 || !f.OneWay) {
			senders = append(senders, group...)
		}
	}
	return senders
}
