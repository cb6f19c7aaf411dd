package persistence

import (
	"fmt"

	"github.com/sluicehq/sluice/persistence/record"
)

// Under a lazy policy the operating system holds what was acknowledged until
// it is synced. That outlives the process, not the machine: after the machine
// has stopped, a store that was not closed goes on and says what it may have
// lost.

// doubtSkip is more than any log takes while the witness is being written.
const doubtSkip = 1 << 24

// machineStopped says that what was written and not synced is gone.
func (dd *dataDir) machineStopped(w testimony) bool {
	unknown := dd.boot == [16]byte{}
	return !w.clean && (w.boot != dd.boot || unknown)
}

// lazyDoubts says for each lazy log what may be lost, given that the frames
// behind its position were taken.
func (rc *recovery) lazyDoubts(w testimony) (doubts []Doubt) {
	if !rc.dir.machineStopped(w) {
		return nil
	}
	for _, l := range rc.catalogue.sortedLogs() {
		if l.flush.lazy() {
			doubts = append(doubts, l.lazyDoubt(l.Next(), w))
		}
	}
	return doubts
}

// lazyDoubt says what l may have lost behind end.
func (l *Log) lazyDoubt(end record.Offset, w testimony) Doubt {
	d := Doubt{Log: l.name, First: end, Next: max(end, w.endOf(l.gid))}
	if d.First < d.Next {
		d.What = fmt.Sprintf("acknowledged under flush policy %s but not fsynced when the machine stopped; records of the next 100 ms may be lost too", l.flush)
	} else {
		d.What = fmt.Sprintf("intact up to offset %d; records of the next 100 ms may have been acknowledged under flush policy %s but not fsynced when the machine stopped", end, l.flush)
	}
	return d
}

// skipDoubtful lets lazy logs go on behind every offset that may have been
// acknowledged before the machine stopped: a cursor, a sequence or a sink may
// know offsets that the log has lost, and would take new records for old.
func (rc *recovery) skipDoubtful(w testimony) error {
	for _, d := range rc.lazyDoubts(w) {
		l := rc.catalogue.byName(d.Log)
		several, err := l.several()
		if err != nil {
			return err
		}
		if several {
			rc.opt.Log.Warn("the machine stopped before an interval fsync: this replica may lack acknowledged records and will catch up from its leader", "log", d.Log, "first", int64(d.First), "what", d.What)
			if err := rc.queue.Do(&Write{Sets: []KV{{l.uncleanKey(), []byte(d.What)}}}); err != nil {
				return err
			}
			continue
		}
		if isRaft(l.gid, l.state) && l.lastEntry().Index == 0 && !w.knows(l.gid) {
			continue // a group that has not begun
		}
		rc.doubts = append(rc.doubts, d)
		to := l.behindAll(w)
		rc.opt.Log.Warn("the machine stopped before an interval fsync: acknowledged records may be lost",
			"log", d.Log, "first", int64(d.First), "next", int64(d.Next), "what", d.What, "resumes_at", int64(to))
		if err := l.skip(d.First, to, d.What); err != nil {
			return err
		}
	}
	return rc.queue.flushLazy() // what is marked stays so, whoever asks again
}

// behindAll is an offset that was never handed out.
func (l *Log) behindAll(w testimony) record.Offset {
	return max(l.Next(), record.Offset(w.high)) + doubtSkip
}

// skip gives the offsets [from, to) up for good, and notes why.
func (l *Log) skip(from, to record.Offset, why string) error {
	err := l.queue.Do(&Write{Sets: []KV{voidOf(l.gid, span{from, to}, why)}})
	if err == nil {
		l.setEnd(max(to, l.Next()))
	}
	return err
}

// voidOf is what is kept of a range in which no records lie.
func voidOf(gid uint32, s span, why string) KV {
	return KV{voidKey(gid, s.first), append(appendOffset(nil, s.next), why...)}
}
