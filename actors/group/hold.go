package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Keys of an ordered topic go to new partitions when it grows, and their earlier
// records lie in old ones. A group that reads the topic gets new partitions when
// it has read the old ones up to their seals, and then reads them from their
// beginning, wherever its members would have begun. Until then they are left out
// of whatever its members are assigned: a fetch does not say for whom it is.
//
// That a group is to begin at 0 is committed for it as soon as the coordinator
// hears of the new partitions, so a coordinator that comes later knows of it. A
// group that comes later has no such offset, and is not held: nobody knows where
// it means to begin.

// holdBack looks at all groups that read ordered topics, when the world is
// another one. first: the state was read from the log just now.
func (s *State) holdBack(first bool) {
	for _, name := range slices.Sorted(maps.Keys(s.byTopic)) {
		t, _ := s.world.Topic(name)
		for _, g := range s.sorted(s.byTopic[name]) {
			g.begin(t)
			g.hold(t, first)
			g.release()
		}
	}
}

// begin has the group begin new partitions of t at their beginning. An offset that
// is older than its partition is of one that went when the topic shrank.
func (g *Group) begin(t Topic) {
	for n := range t.Before {
		before := &t.Before[n]
		behind := g.behind(t.Name, before)
		for p := before.Partitions; p < t.Partitions; p++ {
			tp := topicPartition{t.Name, p}
			if c := g.offsets[tp]; c == nil && behind || c != nil && c.stamp < before.Until {
				g.commit(tp, &commit{epoch: -1, at: g.s.now, stamp: g.s.stamp(t.Name), expires: -1, topicID: t.ID})
			}
		}
	}
}

// hold notes which partitions of t the group has yet to begin and may not read.
// all: also those that it may, and nobody has. They were about to be given.
func (g *Group) hold(t Topic, all bool) {
	for n := range t.Before {
		behind := g.behind(t.Name, &t.Before[n])
		for p := t.Before[n].Partitions; p < t.Partitions && (behind || all); p++ {
			tp := topicPartition{t.Name, p}
			if c := g.offsets[tp]; c != nil && c.offset == 0 && (behind || !g.has(t, p)) {
				g.held[tp] = true
			}
		}
	}
}

// has says whether a member of the group is assigned a partition.
func (g *Group) has(t Topic, p int32) bool {
	if g.streams != nil {
		return g.streams.targets(t.Name, p)
	}
	if g.consumer != nil {
		for _, m := range g.consumer.members {
			if m.Target.has(t.ID, p) {
				return true
			}
		}
		return false
	}
	for _, m := range g.classic.members {
		var a kmsg.ConsumerMemberAssignment
		if a.ReadFrom(m.assignment) != nil {
			return true // nobody knows
		}
		for _, to := range a.Topics {
			if to.Topic == t.Name && slices.Contains(to.Partitions, p) {
				return true
			}
		}
	}
	return false
}

// behind says whether the group has not read a generation of a topic up to its
// seals. Where it has committed nothing it has nothing to read.
func (g *Group) behind(topic string, before *Generation) bool {
	for p, seal := range before.Seals {
		c := g.offsets[topicPartition{topic, int32(p)}]
		if c != nil && seal != 0 && (seal < 0 || c.offset < seal) {
			return true
		}
	}
	return false
}

// moved looks at the group again when it has committed offsets of a topic.
func (g *Group) moved(topic string) {
	if t, _ := g.s.world.Topic(topic); len(t.Before) > 0 {
		g.hold(t, false)
		g.release()
	}
}

// release has the members get what the group may read by now.
func (g *Group) release() {
	free := false
	for tp := range g.held {
		if !g.holds(tp) {
			delete(g.held, tp)
			free = true
		}
	}
	switch c := g.consumer; {
	case !free:
	case c != nil:
		c.epoch++
		c.write()
	case g.streams != nil:
		g.streams.bumpEpoch()
	case g.classic != nil && g.classic.state == stable:
		g.classic.rebalance()
	}
}

// holds says whether a partition that was held is to be held on.
func (g *Group) holds(tp topicPartition) bool {
	t, _ := g.s.world.Topic(tp.topic)
	return t.Ordered && tp.partition >= t.Partitions || slices.ContainsFunc(t.Before, func(before Generation) bool {
		return tp.partition >= before.Partitions && g.behind(tp.topic, &before)
	})
}

// may says whether members may get a partition.
func (g *Group) may(id TopicID, p int32) bool {
	t, known := g.s.world.TopicByID(id)
	return !known || g.mayRead(t, p)
}

// mayRead also holds what is so new that the coordinator has not heard of it:
// it will, and then knows more.
func (g *Group) mayRead(t Topic, p int32) bool {
	tp := topicPartition{t.Name, p}
	if t.Ordered && p >= t.Partitions && g.s.byTopic[t.Name][g] {
		g.held[tp] = true
	}
	return !g.held[tp]
}

// allowed is what a leader has assigned to a member without what the group may
// not read yet. An assignment with more in it than partitions is left alone: that
// would not fit any more.
func (g *Group) allowed(assignment []byte) []byte {
	var a kmsg.ConsumerMemberAssignment
	if g.classic.protocolType != "consumer" || len(assignment) == 0 || a.ReadFrom(assignment) != nil || len(a.UserData) > 0 {
		return assignment
	}
	less := false
	for i := range a.Topics {
		to := &a.Topics[i]
		if t, known := g.s.world.Topic(to.Topic); known {
			all := len(to.Partitions)
			to.Partitions = slices.DeleteFunc(to.Partitions, func(p int32) bool { return !g.mayRead(t, p) })
			less = less || len(to.Partitions) < all
		}
	}
	if !less {
		return assignment
	}
	a.Topics = slices.DeleteFunc(a.Topics, func(t kmsg.ConsumerMemberAssignmentTopic) bool { return len(t.Partitions) == 0 })
	return a.AppendTo(nil)
}
