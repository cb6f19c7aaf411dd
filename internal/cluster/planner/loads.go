package planner

import (
	"cmp"
	"math"
	"slices"
)

const (
	// comparedMax is how many useful steps on either side of the ideal size are compared.
	comparedMax = 16
	// swapSamples is how many partitions of each of two nodes are tried for a swap.
	swapSamples = 24
	// swapNetMin is the least difference of two swapped partitions, as a fraction of the heavier.
	swapNetMin = 0.15
)

// loadStage evens out one resource. It passes partitions from nodes with a high level to those with
// a low one, and swaps two where no single step helps.
type loadStage struct {
	search
	resource    resource
	leadersOnly bool

	// held are the partitions that each node had at the start and still has, the lightest first.
	held [][]*part
	// exhausted are the pairs of nodes without a step. They are tried again in the next pass.
	exhausted map[[2]int32]bool
}

// exchange passes give from one node to another, and take, if there is one, back.
type exchange struct {
	give, take *part
	score      float64 // 0: it is useless or forbidden
}

func better(a, b exchange) exchange {
	if b.score > a.score {
		return b
	}
	return a
}

func (s loadStage) run() (changed bool) {
	s.held = make([][]*part, len(s.nodes))
	for _, p := range s.ascending[s.resource] {
		for position, n := range p.placed {
			if position == 0 || s.resource != sent {
				s.held[n] = append(s.held[n], p)
			}
		}
	}
	for _, find := range []func(from, to int32) exchange{s.bestStep, s.bestSwap} {
		s.exhausted = map[[2]int32]bool{}
		for s.narrowWidestGap(find) {
			changed = true
		}
	}
	return changed
}

// threshold doubles a lower limit for a cautious search.
func (s loadStage) threshold(limit float64) float64 {
	if s.cautious {
		return 2 * limit
	}
	return limit
}

func (s loadStage) level(n int32) float64 { return s.nodes[n].level(s.resource) }

func (s loadStage) narrowWidestGap(find func(from, to int32) exchange) bool {
	order := make([]int32, len(s.nodes))
	for i := range order {
		order[i] = int32(i)
	}
	slices.SortStableFunc(order, func(a, b int32) int { return cmp.Compare(s.level(a), s.level(b)) })
	for _, from := range slices.Backward(order) {
		for _, to := range order {
			if s.level(from)-s.level(to) <= s.threshold(s.gap[s.resource]/2) {
				break
			}
			if s.exhausted[[2]int32{from, to}] {
				continue
			}
			if e := find(from, to); e.score > 0 {
				s.hand(e.give, from, to)
				s.hand(e.take, to, from)
				return true
			}
			s.exhausted[[2]int32{from, to}] = true
		}
	}
	return false
}

func (s loadStage) hand(p *part, from, to int32) {
	if p != nil {
		s.apply(p, from, to)
		at := slices.Index(s.held[from], p)
		s.held[from] = slices.Delete(s.held[from], at, at+1)
	}
}

func (s loadStage) canPass(p *part, from, to int32) bool {
	if s.leadersOnly {
		return slices.Contains(p.placed, to) && !s.nodes[to].Full
	}
	return s.canCopy(p, from, to)
}

// bestStep looks around the size that would bring both nodes to the same level.
func (s loadStage) bestStep(from, to int32) (best exchange) {
	if !s.leadersOnly && s.all.replicas[to] >= s.nodes[to].replicasMax {
		return best
	}
	r, held := s.resource, s.held[from]
	ideal := (s.level(from) - s.level(to)) / (1/s.nodes[from].share[r] + 1/s.nodes[to].share[r])
	middle, _ := slices.BinarySearchFunc(held, ideal, func(p *part, amount float64) int { return cmp.Compare(p.load[r], amount) })
	scan := func(start, direction int) {
		compared, rejected := 0, 0
		// The stride grows, or a pair of nodes without a useful step would cost a look at every partition.
		for i := start; i >= 0 && i < len(held) && compared < comparedMax; i += direction * (1 + rejected*rejected/64) {
			if !s.canPass(held[i], from, to) {
				continue
			}
			if e := s.evaluate(held[i], nil, from, to); e.score > 0 {
				best = better(best, e)
				compared++
			} else {
				rejected++
			}
		}
	}
	scan(middle-1, -1)
	scan(middle, 1)
	return best
}

func (s loadStage) bestSwap(from, to int32) (best exchange) {
	takes := s.samples(to, from)
	for _, give := range s.samples(from, to) {
		for _, take := range takes {
			best = better(best, s.evaluate(give, take, from, to))
		}
	}
	return best
}

// samples returns partitions of all sizes that from can pass to to, with the lightest and the heaviest.
func (s loadStage) samples(from, to int32) (samples []*part) {
	held := s.held[from]
	count := min(len(held), swapSamples)
	for i := range count {
		if p := held[i*(len(held)-1)/max(1, count-1)]; s.canPass(p, from, to) {
			samples = append(samples, p)
		}
	}
	return samples
}

// evaluate scores an exchange by its gain for each byte copied.
func (s loadStage) evaluate(give, take *part, from, to int32) exchange {
	r := s.resource
	shift := give.shifted(give.load, from, to)
	// Each move has a cost of its own, so that few large ones win over many small ones.
	cost := s.gap[stored] + give.addedCopyBytes(from, to)
	if take != nil {
		for other, amount := range take.shifted(take.load, to, from) {
			shift[other] -= amount
		}
		cost += take.addedCopyBytes(to, from)
	}
	if shift[r] < s.threshold(max(s.negligible[r], swapNetMin*give.load[r])) || s.harms(r, from, to, shift, cautiousOtherMargin) {
		return exchange{}
	}
	if give.topic.replicas[from] <= give.topic.replicas[to] && !s.leadersOnly {
		cost *= 2 // it makes its topic less even
	}
	margin := loadMargin
	if s.cautious {
		margin = cautiousLoadMargin
	}
	return exchange{give, take, max(0, s.gain(r, from, to, shift[r], margin)) / cost}
}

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
