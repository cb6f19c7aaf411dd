package session

import (
	"time"

	"github.com/sluicehq/sluice/actors/supervise"
)

// A sync pass is followed by a pause of four times its length, within these bounds.
const SyncEvery, SyncEveryMax = time.Second, 10 * time.Second

// SyncLimit is how long a sync pass may take before it counts as stalled.
const SyncLimit = 20 * time.Second

// SubjectOf names a link in the health of a node.
func SubjectOf(link string) string { return "link/" + link }

// NewWork returns a loop's work on a link, for the health of the node.
func NewWork(run *supervise.Run, what, link string) *supervise.Work {
	w := run.Work(what + " of link " + link)
	w.Subject = SubjectOf(link)
	return w
}

// Lag measures in time how far a copy is behind: under a steady load it is always some offsets behind.
type Lag struct {
	CaughtUp time.Time // the copy has all that the source had then
	target   Progress  // the next observation of the source to catch up with
}

// Observe takes the latest observation of the source, and the end offset of the copy.
func (l *Lag) Observe(source Progress, end int64) {
	for _, seen := range []Progress{l.target, source} {
		if end >= seen.SourceEnd && seen.Seen.After(l.CaughtUp) {
			l.CaughtUp = seen.Seen
		}
	}
	if end >= l.target.SourceEnd {
		l.target = source
	}
}
