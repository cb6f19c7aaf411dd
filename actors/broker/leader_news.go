package broker

import (
	"maps"
	"slices"
	"time"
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

// dropFromISRs removes a node from the ISRs that other leaders have announced: it may return with
// a shorter log. It returns those leaders.
func (t leaderTable) dropFromISRs(node, self int32) map[int32]bool {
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

const (
	// retractAfter is how long a leadership that has ended stays announced. After a transfer or an
	// election the successor announces itself sooner, so other nodes never see the partition without a leader.
	retractAfter = time.Second
	// echoEvery and echoFor are how often and how long empty news follows the last news. A frame may be lost
	// while the transport changes its path, and only a higher version number shows the receiver that it has missed one.
	echoEvery = time.Second
	echoFor   = 10 * time.Second
	// announceEvery is how often the announcer takes a step when nothing changes.
	announceEvery = retractAfter / 2
)

// announcer decides what this node tells the others of its leaderships. It has no clock and no lock. Invariants:
//
//   - version grows with each step that changes told, so two full lists of one version are equal.
//   - A leadership is retracted by a full list that lacks it, at most once in retractAfter.
//   - From echoFor after the last change on it sends nothing.
type announcer struct {
	told    map[place]Lead
	ended   map[place]time.Time // those of told that this node does not lead any more, and since when
	version uint64

	changedAt, sentAt, retractedAt time.Time
}

func newAnnouncer() announcer {
	return announcer{told: map[place]Lead{}, ended: map[place]time.Time{}}
}

// step takes the replicas that may have changed: those that lead, and those that do not. It returns
// the news, without its sender, if there is any.
func (a *announcer) step(now time.Time, leads []Lead, others []place) (m LeaderNews, send bool) {
	for _, lead := range leads {
		at := place{lead.Topic, lead.Index}
		delete(a.ended, at)
		if was, known := a.told[at]; !known || was.Epoch != lead.Epoch || !slices.Equal(was.InSync, lead.InSync) {
			a.told[at], m.Leads = lead, append(m.Leads, lead)
		}
	}
	for _, at := range others {
		if _, told := a.told[at]; told && a.ended[at].IsZero() {
			a.ended[at] = now
		}
	}
	if a.retract(now) {
		m = a.all()
	}
	if m.All || len(m.Leads) > 0 {
		a.changedAt = now
	} else if now.Sub(a.changedAt) > echoFor || now.Sub(a.sentAt) < echoEvery {
		return LeaderNews{}, false
	}
	a.version++
	a.sentAt, m.Version = now, a.version
	return m, true
}

// retract drops the leaderships that ended long enough ago, and reports whether there were any.
func (a *announcer) retract(now time.Time) (dropped bool) {
	if now.Sub(a.retractedAt) < retractAfter {
		return false
	}
	for at, since := range a.ended {
		if now.Sub(since) >= retractAfter {
			delete(a.told, at)
			delete(a.ended, at)
			a.retractedAt, dropped = now, true
		}
	}
	return dropped
}

// all is the full list, without its sender.
func (a *announcer) all() LeaderNews {
	return LeaderNews{Version: a.version, All: true, Leads: slices.Collect(maps.Values(a.told))}
}
