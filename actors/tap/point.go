// Package tap samples the events that pass an agent's components. The flow's goroutines only copy
// a bounded sample into a queue; each tap's own goroutine filters it and keeps it for the client.
package tap

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/persistence/record"
)

// Point is a place in a flow where taps attach. A nil Point is one without taps.
type Point struct {
	samplers atomic.Pointer[[]*sampler] // nil without taps; replaced, never changed
	changing sync.Mutex
}

// Offer shows a batch to the taps. It keeps no reference and never waits.
func (p *Point) Offer(batch *record.Slab) {
	if p != nil && p.samplers.Load() != nil {
		p.offer(batch.View())
	}
}

// OfferViews is Offer for a batch in pieces.
func (p *Point) OfferViews(views []record.View) {
	if p != nil && p.samplers.Load() != nil {
		p.offer(views...)
	}
}

func (p *Point) offer(views ...record.View) {
	if samplers := p.samplers.Load(); samplers != nil {
		for _, s := range *samplers {
			for _, v := range views {
				s.offer(v)
			}
		}
	}
}

func (p *Point) attach(s *sampler) {
	p.change(func(list []*sampler) []*sampler { return append(list, s) })
}

func (p *Point) detach(s *sampler) {
	p.change(func(list []*sampler) []*sampler {
		return slices.DeleteFunc(list, func(other *sampler) bool { return other == s })
	})
}

func (p *Point) change(edit func([]*sampler) []*sampler) {
	p.changing.Lock()
	defer p.changing.Unlock()
	var list []*sampler
	if old := p.samplers.Load(); old != nil {
		list = slices.Clone(*old)
	}
	if list = edit(list); len(list) == 0 {
		p.samplers.Store(nil)
	} else {
		p.samplers.Store(&list)
	}
}
