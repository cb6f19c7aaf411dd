package group

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// uniform evens out the members' numbers of partitions until no member has two more
// than another one that could take one of them, and revokes as few as it can for that.
//
// Topics with the same subscribers are interchangeable. So it first decides how many
// partitions of each such class a member gets, and only then which.
func uniform(members []subscriber) map[string]partitionSet {
	b := balancer{classes: classify(members), load: make([]int, len(members)), quotas: make([][]*quota, len(members))}
	for _, c := range b.classes {
		for _, q := range c.quotas {
			b.quotas[q.member] = append(b.quotas[q.member], q)
			b.add(q, len(q.had))
		}
	}
	for _, c := range b.classes {
		for range c.unowned {
			b.add(b.leastLoaded(c), 1)
		}
	}
	for moved := true; moved; { // each move lowers the sum of the squared loads
		moved = b.moveUnowned() || b.revokeOne()
	}
	out := make(map[string]partitionSet, len(members))
	for _, m := range members {
		out[m.id] = partitionSet{}
	}
	for _, c := range b.classes {
		for i, list := range c.deal() {
			set := out[members[c.quotas[i].member].id]
			for _, p := range list {
				set[p.topic] = append(set[p.topic], p.partition)
			}
		}
	}
	for _, set := range out {
		for _, list := range set {
			slices.Sort(list)
		}
	}
	return out
}

// topicClass is the topics that have the same subscribers.
type topicClass struct {
	quotas  []*quota // one for each subscriber, in the order of the members
	unowned []classPartition
}

type classPartition struct {
	topic     TopicID
	partition int32
}

// quota is how many partitions of a class a member gets.
type quota struct {
	class  *topicClass
	member int
	count  int
	had    []classPartition
}

// classify returns the classes, those with the fewest subscribers first: they leave the least choice.
func classify(members []subscriber) []*topicClass {
	var topics []Topic
	readers := map[TopicID][]int{}
	for i, m := range members {
		for _, t := range m.topics {
			if readers[t.ID] == nil {
				topics = append(topics, t)
			}
			readers[t.ID] = append(readers[t.ID], i)
		}
	}
	slices.SortFunc(topics, func(a, b Topic) int {
		return cmp.Or(cmp.Compare(len(readers[a.ID]), len(readers[b.ID])), cmp.Compare(a.Name, b.Name))
	})
	var classes []*topicClass
	byReaders := map[string]*topicClass{}
	for _, t := range topics {
		var key []byte
		for _, i := range readers[t.ID] {
			key = binary.AppendUvarint(key, uint64(i))
		}
		c := byReaders[string(key)]
		if c == nil {
			c = &topicClass{}
			for _, i := range readers[t.ID] {
				c.quotas = append(c.quotas, &quota{class: c, member: i})
			}
			byReaders[string(key)], classes = c, append(classes, c)
		}
		c.include(t, members)
	}
	return classes
}

// include notes who has each partition of t.
func (c *topicClass) include(t Topic, members []subscriber) {
	owned := make([]bool, t.Partitions)
	for _, q := range c.quotas {
		for _, p := range members[q.member].has[t.ID] {
			if p < t.Partitions && !owned[p] {
				owned[p], q.had = true, append(q.had, classPartition{t.ID, p})
			}
		}
	}
	for p := range t.Partitions {
		if !owned[p] {
			c.unowned = append(c.unowned, classPartition{t.ID, p})
		}
	}
}

// deal returns the partitions of each quota. Members give up their highest partition
// numbers and the rest is dealt in turns, which spreads each topic over the members.
func (c *topicClass) deal() [][]classPartition {
	out, free := make([][]classPartition, len(c.quotas)), c.unowned
	for i, q := range c.quotas {
		slices.SortStableFunc(q.had, func(a, b classPartition) int { return cmp.Compare(a.partition, b.partition) })
		kept := min(q.count, len(q.had))
		out[i], free = q.had[:kept:kept], append(free, q.had[kept:]...)
	}
	for len(free) > 0 {
		for i, q := range c.quotas {
			if len(out[i]) < q.count {
				out[i], free = append(out[i], free[0]), free[1:]
			}
		}
	}
	return out
}

// balancer decides the quotas.
type balancer struct {
	classes []*topicClass
	load    []int      // by member
	quotas  [][]*quota // by member
}

func (b *balancer) add(q *quota, n int) {
	q.count += n
	b.load[q.member] += n
}

func (b *balancer) leastLoaded(c *topicClass) *quota {
	least := c.quotas[0]
	for _, q := range c.quotas {
		if b.load[q.member] < b.load[least.member] {
			least = q
		}
	}
	return least
}

// moveUnowned takes a partition off one member and gives one more to a member that has at
// least two fewer, by passing on only partitions that their holders did not have before.
// That revokes nothing. It reports whether there was such a chain.
func (b *balancer) moveUnowned() bool {
	var order []int
	for member, quotas := range b.quotas {
		if slices.ContainsFunc(quotas, func(q *quota) bool { return q.count > len(q.had) }) {
			order = append(order, member)
		}
	}
	slices.SortStableFunc(order, func(x, y int) int { return cmp.Compare(b.load[y], b.load[x]) })
	// A class that led nowhere from one member leads nowhere from one with a lower load.
	visited := map[*topicClass]bool{}
	return slices.ContainsFunc(order, func(member int) bool { return b.passOn(member, b.load[member]-2, visited) })
}

// passOn looks for a chain from member to one whose load is at most limit, and carries it out.
func (b *balancer) passOn(member, limit int, visited map[*topicClass]bool) bool {
	for _, from := range b.quotas[member] {
		if from.count <= len(from.had) || visited[from.class] {
			continue
		}
		visited[from.class] = true
		to := b.leastLoaded(from.class)
		if b.load[to.member] > limit {
			i := slices.IndexFunc(from.class.quotas, func(q *quota) bool { return q != from && b.passOn(q.member, limit, visited) })
			if i < 0 {
				continue
			}
			to = from.class.quotas[i]
		}
		b.add(from, -1)
		b.add(to, 1)
		return true
	}
	return false
}

// revokeOne moves a partition from the most loaded member that has two more than another
// subscriber, and reports whether there was one.
func (b *balancer) revokeOne() bool {
	var from, to *quota
	for _, c := range b.classes {
		least := b.leastLoaded(c)
		for _, q := range c.quotas {
			if q.count == 0 || b.load[q.member] < b.load[least.member]+2 {
				continue
			}
			if from == nil || cmp.Or(b.load[q.member]-b.load[from.member], b.load[to.member]-b.load[least.member]) > 0 {
				from, to = q, least
			}
		}
	}
	if from == nil {
		return false
	}
	b.add(from, -1)
	b.add(to, 1)
	return true
}
