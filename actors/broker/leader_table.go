package broker

import (
	"maps"
	"slices"
)

// place is a partition by the id of its topic, as a topic that was deleted must
// not pass its leaders on to a later one of the same name.
type place struct {
	topic [16]byte
	index int32
}

// leading is a leadership.
type leading struct {
	node   int32 // 0: none
	epoch  int32
	inSync []int32 // as the leader has said; nil: it has not
	// announced: the leader has said so itself. Otherwise only this node's replica has.
	announced bool
}

// leaderTable is the last known leadership of each partition. It has no lock. The newest epoch wins.
// Within an epoch, only who has named the leader takes that back: a follower also loses sight of a leader that works.
type leaderTable map[place]leading

// note takes note of a leadership, unless a newer one is known. It reports whether the partition
// has another leader, or one that has begun to serve.
func (t leaderTable) note(at place, is leading) (news bool) {
	was, known := t[at]
	if known && (is.epoch < was.epoch || is.epoch == was.epoch && was.announced && !is.announced) {
		return false
	}
	t[at] = is
	return !known || is.epoch != was.epoch || is.node != was.node || was.inSync == nil && is.inSync != nil
}

// retract ends the leaderships that node has announced and that its full list lacks. It reports whether there were any.
func (t leaderTable) retract(node int32, all []Lead) (ended bool) {
	listed := make(map[place]bool, len(all))
	for _, lead := range all {
		listed[place{lead.Topic, lead.Index}] = true
	}
	for at, is := range t {
		if is.node == node && is.announced && !listed[at] {
			t[at], ended = leading{epoch: is.epoch}, true
		}
	}
	return ended
}

// doubt takes back that a node is in sync: it may come back with less than it had.
// It returns the nodes other than self that had said so.
func (t leaderTable) doubt(node, self int32) map[int32]bool {
	said := map[int32]bool{}
	for at, is := range t {
		if i := slices.Index(is.inSync, node); i >= 0 && is.node != node && is.node != self {
			is.inSync = slices.Concat(is.inSync[:i], is.inSync[i+1:])
			t[at] = is
			said[is.node] = true
		}
	}
	return said
}

// hear applies the news of the node whose entry is h. It reports whether a partition has another
// leader, and whether the node must be asked for its full list.
func (t leaderTable) hear(h *heard, m LeaderNews) (moved, ask bool) {
	switch {
	case h.run != m.Run && m.All:
		// It may have come back with an empty directory, and its epochs start again.
		maps.DeleteFunc(t, func(_ place, is leading) bool { return is.node == m.Node })
		h.run, h.version, h.missed = m.Run, m.Version, false
	case h.run != m.Run:
		ask = true
	case m.Version < h.version: // overtaken: it would undo later news
		return false, m.All
	case m.All:
		moved = t.retract(m.Node, m.Leads)
		h.version, h.missed = m.Version, false
	default:
		h.missed = h.missed || m.Version > h.version+1
		h.version, ask = m.Version, h.missed
	}
	for _, lead := range m.Leads {
		moved = t.note(place{lead.Topic, lead.Index}, leading{m.Node, lead.Epoch, lead.InSync, true}) || moved
	}
	return moved, ask
}
