package planner

import (
	"math"
	"slices"
)

// A step passes a partition from one node to another: its leadership if the other has a replica,
// and else the replica, with the leadership if it has that.

// apply takes a step.
func (m *model) apply(p *part, from, to int32) {
	m.count(p, -1)
	position := slices.Index(p.placed, from)
	if follower := slices.Index(p.placed, to); follower >= 0 {
		p.placed[follower] = from
	}
	p.placed[position] = to
	m.count(p, 1)
}

// shifted is the part of l, a load of p, that a step passes on.
func (p *part) shifted(l load, from, to int32) load {
	if slices.Contains(p.placed, to) {
		return load{sent: l[sent]}
	}
	return l.at(slices.Index(p.placed, from))
}

// addedCopyBytes is what a step adds to the bytes that the plan copies.
func (p *part) addedCopyBytes(from, to int32) float64 {
	if slices.Contains(p.placed, to) || slices.Contains(p.original, to) || !slices.Contains(p.original, from) {
		return 0
	}
	return float64(p.Bytes)
}

// canCopy reports whether a replica fits on to, and leaves p in as many racks.
func (m *model) canCopy(p *part, from, to int32) bool {
	fits := m.ignoreRoom || p.Bytes <= m.nodes[to].roomBytes || slices.Contains(p.original, to)
	if !fits || m.nodes[to].Full || slices.Contains(p.placed, to) {
		return false
	}
	return !m.sharesRack(p, from, to) || m.sharesRack(p, from, from)
}

// sharesRack reports whether a replica, other than that on except, is in the rack of n.
func (m *model) sharesRack(p *part, except, n int32) bool {
	rack := m.nodes[n].Rack
	return rack != "" && slices.ContainsFunc(p.placed, func(other int32) bool { return other != except && m.nodes[other].Rack == rack })
}

// imbalance is what the search lowers. It is 0 near the average, which leaves play for later goals,
// and grows with the square of the distance beyond that.
func (m *model) imbalance(n *node, r resource, amount float64) float64 {
	excess := max(0, math.Abs(amount/n.share[r]-m.average[r])-m.gap[r]/4)
	return n.share[r] * excess * excess
}

// gain is how much less imbalance there is once amount has passed between two nodes. It assumes that
// both were measured wrongly in the step's favour, each by margin times the tolerance.
func (m *model) gain(r resource, from, to int32, amount, margin float64) float64 {
	if amount == 0 {
		return 0
	}
	giver, taker := m.nodes[from], m.nodes[to]
	bias := math.Copysign(margin*m.tolerance, amount)
	giverLoad, takerLoad := giver.load[r]*(1-bias), taker.load[r]*(1+bias)
	before := m.imbalance(giver, r, giverLoad) + m.imbalance(taker, r, takerLoad)
	after := m.imbalance(giver, r, giverLoad-amount) + m.imbalance(taker, r, takerLoad+amount)
	return before - after
}

// The margins for gain.
const (
	// loadMargin keeps a search from copying much to gain little.
	loadMargin = 1.0 / 16
	// These are for a cautious search: for the load to improve, for the loads that take
	// precedence over it, and for all loads when a count is to improve.
	cautiousLoadMargin  = 1.0 / 4
	cautiousOtherMargin = 1.0 / 8
	cautiousCountMargin = 1.0
)

// harms reports whether passing shift on worsens a resource before end.
func (s search) harms(end resource, from, to int32, shift load, cautiousMargin float64) bool {
	margin := 0.0
	if s.cautious {
		margin = cautiousMargin
	}
	for r := range end {
		if s.gain(r, from, to, shift[r], margin) < 0 {
			return true
		}
	}
	return false
}
