package broker

import (
	"maps"
	"slices"
	"time"
)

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
