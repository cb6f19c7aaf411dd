package persistence

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strconv"

	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// loader fills the catalogue from Badger and the segments, and looks for what is
// missing. It writes nothing, so that Check can use it too.
type loader struct {
	dir       *dataDir
	kv        *kvStore
	catalogue *catalogue
	committer *committer
	tender    *tender
	repairing bool
	starting  bool // the store is being opened, not checked
}

// loadSequence finds the number of the newest transaction.
func (ld *loader) loadSequence() error {
	k, _, err := ld.kv.lastKey(prefixSequence)
	if err != nil || k == nil {
		return err
	}
	ld.committer.sequence.Store(uint64(offsetOf(k)))
	ld.committer.seqs.since = lookEvery
	err = ld.kv.scan(prefixSequence, prefixSequence, func(k, _ []byte) error {
		ld.committer.seqs.low = uint64(offsetOf(k))
		return errStop
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	return err
}

// loadLogs makes a Log of every registration.
func (ld *loader) loadLogs() error {
	type found struct {
		gid uint32
		r   registration
	}
	var all []found
	dd := ld.dir
	if err := dd.shared.Open(dd.segmentDir(), segment.Options{Bytes: dd.opt.SegmentBytes, Faults: dd.opt.Faults, Cipher: dd.cipher}); err != nil {
		return err
	}
	err := ld.kv.scan(prefixLogs, prefixLogs, func(k, v []byte) error {
		r, err := decodeRegistration(v)
		if err != nil || len(k) != 6 {
			return &ErrDamaged{Dir: ld.dir.path, Doubts: []Doubt{{What: fmt.Sprintf("the registration of log %x: %v", k, err)}}}
		}
		all = append(all, found{binary.BigEndian.Uint32(k[2:]), r})
		return nil
	})
	if err != nil {
		return err
	}
	for _, f := range all {
		ld.catalogue.reserveBelow(f.gid + 1)
		if f.r.deleted {
			ld.tender.forget(f.gid)
			continue
		}
		l, err := ld.catalogue.attach(f.gid, f.r)
		if err != nil {
			return fmt.Errorf("log %s: %w", f.r.name, err)
		}
		if err := ld.load(l); err != nil {
			return fmt.Errorf("log %s: %w", f.r.name, err)
		}
		ld.catalogue.add(l)
	}
	return ld.strangers()
}

// strangers looks for segments of logs that Badger does not know. A stop while
// a log is created leaves a folder without batches; anything else is damage.
func (ld *loader) strangers() error {
	dirs, err := os.ReadDir(ld.dir.segmentDir())
	if err != nil {
		return err
	}
	var doubts []Doubt
	var p *pass
	for _, d := range dirs {
		gid, err := strconv.ParseUint(d.Name(), 16, 32)
		if err != nil || gid == sharedlog.GID || ld.catalogue.byGID(uint32(gid)) != nil || ld.tender.forgets(uint32(gid)) {
			continue
		}
		if p == nil {
			p = ld.dir.beginPass("reading unregistered logs")
		}
		v, err := ld.dir.surveyLog(p, uint32(gid), 0)
		if err != nil {
			return err
		}
		if v.next > 0 {
			doubts = append(doubts, Doubt{Log: v.name(), First: v.start, Next: v.next, What: "has segments, but is not registered in Badger"})
		} else {
			ld.tender.forget(uint32(gid))
		}
		ld.catalogue.reserveBelow(uint32(gid) + 1)
	}
	if len(doubts) > 0 {
		return &ErrDamaged{Dir: ld.dir.path, Doubts: doubts}
	}
	return nil
}

// load reads where l begins and ends, and what its segments hold.
func (ld *loader) load(l *Log) error {
	if v, ok, err := ld.kv.get(logKey(l.gid, 'f')); err != nil {
		return err
	} else if ok {
		l.stored = offsetOf(v)
	}
	next := l.stored
	if isRaft(l.gid, l.state) {
		m, err := l.Mark()
		if err != nil {
			return err
		}
		if m.Index > 0 {
			next = m.Next // the log may start inside the batch that comes next
		}
	}
	if k, _, err := ld.kv.lastKey(logKey(l.gid, 'o')); err != nil {
		return err
	} else if k != nil {
		next = max(next, offsetOf(k)+1)
	}
	voids, err := l.voids()
	if err != nil {
		return err
	}
	if n := len(voids); n > 0 {
		next = max(next, voids[n-1].next)
	}
	l.start.Store(int64(l.stored))
	l.setEnd(next)
	if err := l.loadGeneration(ld.repairing); err != nil {
		return err
	}
	if to := l.Rewritten(); to > next { // what was behind it has lost
		next = to
		l.setEnd(next)
	}
	if isRaft(l.gid, l.state) {
		if err := ld.kv.loadLast(l); err != nil {
			return err
		}
	}
	l.segs.SetLast(l.segs.Last(), next-1) // at most; for its footer
	l.segs.SetSafe(segment.All)
	return nil
}

func (l *Log) setEnd(next record.Offset) {
	l.next.Store(int64(next))
	l.handed = next
}

// position reads up to where the frames of log gid are accounted for.
func (s *kvStore) position(gid uint32) (segment.Position, error) {
	v, ok, err := s.get(logKey(gid, 'p'))
	if err != nil || !ok {
		return segment.Position{}, err
	}
	return decodePosition(v)
}
