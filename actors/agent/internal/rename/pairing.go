package rename

import "strings"

// rule reports whether next may be the successor of old.
type rule[E entry] func(old, next E) bool

// pairing finds the predecessors of next. Each entry is in at most one pair.
type pairing[E entry] struct {
	next     []E
	from, to map[E]E
}

func newPairing[E entry](next []E) *pairing[E] {
	return &pairing[E]{next: next, from: map[E]E{}, to: map[E]E{}}
}

// apply pairs entries by the strongest rule that decides anything, until none does. A pair may
// settle what a stronger rule has left open.
func (p *pairing[E]) apply(rules ...func() bool) {
	for i := 0; i < len(rules); i++ {
		if rules[i]() {
			i = -1
		}
	}
}

// among returns a step for apply, which pairs those that are each other's only candidate by r.
func (p *pairing[E]) among(olds []E, r rule[E]) func() bool {
	return func() (paired bool) {
		candidates, claims := map[E][]E{}, map[E]int{}
		free := p.unfollowed(olds)
		for _, n := range p.unpaired() {
			for _, o := range free {
				if r(o, n) {
					candidates[n] = append(candidates[n], o)
					claims[o]++
				}
			}
		}
		for n, olds := range candidates {
			if o := olds[0]; len(olds) == 1 && claims[o] == 1 {
				p.from[n], p.to[o], paired = o, n, true
			}
		}
		return paired
	}
}

// unpaired are those of next without a predecessor.
func (p *pairing[E]) unpaired() []E {
	return filter(p.next, func(n E) bool {
		_, paired := p.from[n]
		return !paired
	})
}

// unfollowed are those of olds without a successor.
func (p *pairing[E]) unfollowed(olds []E) []E {
	return filter(olds, func(o E) bool {
		_, paired := p.to[o]
		return !paired
	})
}

// all is the rule that each of rules holds.
func all[E entry](rules ...rule[E]) rule[E] {
	return func(old, next E) bool {
		for _, r := range rules {
			if !r(old, next) {
				return false
			}
		}
		return true
	}
}

func sameName[E entry](old, next E) bool { return old.entry().Name == next.entry().Name }

// sameID holds only where the cluster has chosen the ID of next.
func sameID[E entry](old, next E) bool { return old.entry().ID == next.entry().ID }

// hadName holds if old lost the name of next to another.
func hadName[E entry](old, next E) bool {
	return strings.HasPrefix(old.entry().Name, next.entry().Name+displacedSuffix)
}
