package taildir

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/fifo"
)

// tailSchedule says which files need work and when, so that a line written to one
// file costs nothing for the others.
type tailSchedule struct {
	due        []*tailFile // marked dirty since the last round
	nextList   time.Time   // the directories are not listed before
	listWanted bool        // an event asks for a listing at nextList
	nextRetire time.Time   // no file becomes idle before; zero: none will
	mustPoll   bool        // an open file matches no more, so only polling tells of its lines
	urgent     bool        // a copy was found, and has its turn before the source waits

	// Open files that had a turn, longest ago first: candidates for closing at the
	// descriptor limit. Entries may be out of date.
	caughtUp, unfinished fifo.List[*tailFile]
}

// wake gives f a turn in the next round.
func (s *tailSchedule) wake(f *tailFile) {
	f.dirty = true
	if !f.due {
		f.due = true
		s.due = append(s.due, f)
	}
}

// wakeFirst gives the rotated copy f a turn before all other files, since its lines are older than
// those of the log that replaced it.
func (s *tailSchedule) wakeFirst(f *tailFile) {
	f.rank = -1
	s.urgent = true
	s.wake(f)
}

// takeUrgent reports whether wakeFirst was called since it last did.
func (s *tailSchedule) takeUrgent() bool {
	urgent := s.urgent
	s.urgent = false
	return urgent
}

// round takes the files that are due, oldest change first.
func (s *tailSchedule) round() []*tailFile {
	due := s.due
	s.due = nil
	for _, f := range due {
		f.due = false
	}
	slices.SortStableFunc(due, func(x, y *tailFile) int { return cmp.Compare(x.rank, y.rank) })
	return due
}

// retireBy notes that a file may be idle at the given time.
func (s *tailSchedule) retireBy(at time.Time) {
	if s.nextRetire.IsZero() || at.Before(s.nextRetire) {
		s.nextRetire = at
	}
}

// rested notes that f has had its turn.
func (s *tailSchedule) rested(f *tailFile) {
	switch {
	case f.f == nil:
	case f.dirty && !f.inUnfinished:
		f.inUnfinished = true
		s.unfinished.Add(f)
	case !f.dirty && !f.inCaughtUp:
		f.inCaughtUp = true
		s.caughtUp.Add(f)
	}
}

// closeOne closes a file that was read to its end or, if there is none, one that
// can be opened again by name.
func (s *tailSchedule) closeOne() bool {
	for s.caughtUp.Len() > 0 {
		f := s.caughtUp.Items()[0]
		s.caughtUp.Drop(1)
		f.inCaughtUp = false
		if f.f != nil && !f.dirty {
			f.close()
			return true
		}
	}
	for s.unfinished.Len() > 0 {
		f := s.unfinished.Items()[0]
		s.unfinished.Drop(1)
		f.inUnfinished = false
		if f.f != nil && f.listed {
			f.close()
			return true
		}
	}
	return false
}

// prune drops closed files from the candidates for closing.
func (s *tailSchedule) prune() {
	keepOpen(&s.caughtUp, func(f *tailFile) { f.inCaughtUp = false })
	keepOpen(&s.unfinished, func(f *tailFile) { f.inUnfinished = false })
}

func keepOpen(list *fifo.List[*tailFile], dropped func(*tailFile)) {
	var kept fifo.List[*tailFile]
	for _, f := range list.Items() {
		if f.f != nil {
			kept.Add(f)
		} else {
			dropped(f)
		}
	}
	*list = kept
}
