package persistence

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicehq/sluice/persistence/internal/extsort"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// repair is the state of a Repair.
type repair struct {
	opt       *Options
	dir       *dataDir
	kv        *kvStore
	catalogue *catalogue
	queue     *writeQueue
	committer *committer
	tender    *tender

	doubts []Doubt
	fresh  bool   // Badger begins anew
	behind bool   // Badger may lack transactions at the end
	kept   string // the one that was there
}

// Repair goes on from a store that Open refuses. It keeps every batch that
// can be read, from Badger and from the segments, gives up the rest by name,
// and lets every log continue behind all offsets that were ever handed out.
// Without accept it changes nothing and answers what would be lost.
func Repair(dir string, accept bool, o Options) (Report, error) {
	r, err := Check(dir, o)
	if err != nil || len(r.Doubts) == 0 {
		return r, err
	}
	if !accept {
		return r, &ErrDamaged{Dir: dir, Doubts: r.Doubts}
	}
	dir, err = filepath.Abs(dir)
	if err != nil {
		return r, fmt.Errorf("repair: %w", err)
	}
	o.Offline = true
	s := newStore(dir, o)
	s.dir.repairing = true
	fix := &repair{opt: s.opt, dir: s.dir, kv: s.kv, catalogue: s.catalogue, queue: s.queue, committer: s.committer, tender: s.tender, doubts: r.Doubts}
	if r.aside {
		if err := fix.putBack(); err != nil {
			return r, fmt.Errorf("repair %s: %w", dir, err)
		}
	}
	if err := s.open(fix); err != nil {
		return r, fmt.Errorf("repair %s: %w", dir, err)
	}
	out := Report{Sequence: s.Sequence(), Doubts: fix.doubts, Kept: fix.kept}
	p := s.dir.beginPass("verifying the result")
	for _, l := range s.catalogue.sortedLogs() {
		lr, _, err := l.inspect(p)
		if err != nil {
			return out, fmt.Errorf("repair %s: %w", dir, err)
		}
		out.Logs = append(out.Logs, lr)
	}
	return out, s.Close()
}

// putBack makes what an earlier start has set aside the Badger in use.
func (r *repair) putBack() error {
	r.kept = damagedName(r.dir.badgerDir())
	if err := os.Rename(r.dir.badgerDir(), r.kept); err != nil {
		return err
	}
	if err := os.Rename(r.dir.asideDir(), r.dir.badgerDir()); err != nil {
		return err
	}
	return segment.SyncDir(r.opt.Faults, r.dir.path)
}

// keepAside puts what Badger's opening may have destroyed where the user finds
// it.
func (rc *recovery) keepAside() error {
	if rc.repair == nil || rc.repair.kept != "" {
		return os.RemoveAll(rc.dir.asideDir())
	}
	if _, err := os.Stat(rc.dir.asideDir()); err != nil {
		return nil
	}
	rc.repair.kept = damagedName(rc.dir.badgerDir())
	return os.Rename(rc.dir.asideDir(), rc.repair.kept)
}

func damagedName(dir string) string {
	return dir + ".damaged-" + time.Now().UTC().Format("20060102T150405.000000")
}

// accepts says whether the doubt in err is taken by a repair.
func (r *repair) accepts(err error) bool {
	var d *ErrDamaged
	return r != nil && errors.As(err, &d)
}

// replaceBadger puts a Badger that cannot be opened out of the way.
func (r *repair) replaceBadger() error {
	r.behind = true
	if err := r.dir.setAside(); err != nil {
		return err
	}
	// The MANIFEST is looked for first: the trial would create one.
	if r.kv.db == nil && hasManifest(r.dir.badgerDir()) && r.dir.tryBadger(r.dir.badgerDir()) == nil {
		return nil // damage that it can live with; what is missing will show
	}
	kept := damagedName(r.dir.badgerDir())
	if err := os.Rename(r.dir.badgerDir(), kept); err != nil {
		return err
	}
	r.fresh, r.kept = true, kept
	if err := os.MkdirAll(r.dir.badgerDir(), 0o700); err != nil {
		return err
	}
	return segment.SyncDir(r.opt.Faults, r.dir.path)
}

func hasManifest(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "MANIFEST"))
	return err == nil
}

// repairingKey exists from a repair's first transaction to its last. Meanwhile the store does not
// open, and only another repair goes on. The value is 1 once the logs' state is restored.
func repairingKey() []byte { return NodeKey("repairing") }

// tailsKnown reports whether Badger can say where a replay of the segments would begin. If not,
// every frame would be taken for part of a tail, and be kept in memory.
func (s *kvStore) tailsKnown(sequence uint64, w testimony) bool {
	_, interrupted, _ := s.get(repairingKey()) // examine reports the error
	return !interrupted && sequence > 0 && sequence >= w.sequence
}

// mend makes every log whole: the union of what Badger and the segments hold.
func (r *repair) mend(w testimony) error {
	stateRestored, err := r.begin()
	if err != nil {
		return err
	}
	surveys, err := r.recoverLogs(stateRestored)
	if err != nil {
		return err
	}
	var logs []*logRepair
	for _, l := range r.catalogue.sortedLogs() {
		logs = append(logs, &logRepair{log: l, survey: cmp.Or(surveys[l.gid], &survey{gid: l.gid})})
	}
	if err := r.mendLogs(logs, w); err != nil {
		return err
	}
	if err := r.restartSequence(); err != nil {
		return err
	}
	return r.queue.Do(&Write{Deletes: [][]byte{repairingKey()}})
}

// begin marks the store as under repair, or learns how far an interrupted repair came.
func (r *repair) begin() (stateRestored bool, err error) {
	stage, interrupted, err := r.kv.get(repairingKey())
	_, wasBehind, failed := r.kv.get(RepairedKey())
	if err := errors.Join(err, failed); err != nil {
		return false, err
	}
	marks := []KV{{UncheckedTransactionsKey(), []byte{1}}}
	if !interrupted {
		marks = append(marks, KV{repairingKey(), []byte{0}})
	}
	if r.behind = r.behind || interrupted && wasBehind; r.behind {
		marks = append(marks, KV{RepairedKey(), []byte{1}})
	}
	return slices.Equal(stage, []byte{1}), r.queue.Do(&Write{Sets: marks})
}

// recoverLogs surveys the segments, and gives Badger the state and the logs that it lacks.
func (r *repair) recoverLogs(stateRestored bool) (map[uint32]*survey, error) {
	generations := map[uint32]uint32{}
	for _, l := range r.catalogue.sortedLogs() {
		if g := l.gen.Load(); g != nil {
			generations[l.gid] = g.number
		}
	}
	all, err := r.dir.surveyAll(generations)
	if err != nil {
		return nil, err
	}
	surveys, unregistered := map[uint32]*survey{}, map[uint32]bool{}
	for _, v := range all {
		surveys[v.gid] = v
		unregistered[v.gid] = r.catalogue.byGID(v.gid) == nil && v.known && !r.tender.forgets(v.gid)
		r.catalogue.reserveBelow(v.gid + 1)
		r.queue.resumeAfter(v.last.Write)
	}
	if !stateRestored { // first: a registered log is taken to have its state
		if err := r.restoreState(all, unregistered); err != nil {
			return nil, err
		}
	}
	for _, v := range all {
		if !unregistered[v.gid] {
			continue
		}
		if err := r.readopt(v); err != nil {
			return nil, fmt.Errorf("log %s: %w", v.reg.name, err)
		}
	}
	return surveys, nil
}

// mendLogs finds the gaps of all logs before it fills any, so that shared segments are read once.
func (r *repair) mendLogs(logs []*logRepair, w testimony) error {
	c := &candidates{Sorter: extsort.New(r.dir.path)}
	defer c.Close()
	each := func(p *pass, step func(*logRepair, *pass) error) error {
		for _, m := range logs {
			if err := step(m, p); err != nil {
				return fmt.Errorf("log %s: %w", m.log.name, err)
			}
		}
		return nil
	}
	if err := each(r.dir.beginPass("dropping damaged batches"), r.findGaps); err != nil {
		return err
	}
	search, gaps := r.dir.beginPass("searching for missing batches"), 0
	for _, m := range logs {
		m.firstGap, gaps = gaps, gaps+len(m.gaps)
	}
	if err := each(search, func(m *logRepair, p *pass) error { return m.search(p, c) }); err != nil {
		return err
	}
	sharedEnd, err := r.searchShared(search, logs, c, w)
	if err != nil {
		return err
	}
	if err := each(r.dir.beginPass("indexing"), func(m *logRepair, p *pass) error { return r.mendIndex(m, p, c, w) }); err != nil {
		return err
	}
	if err := each(r.dir.beginPass("finishing the logs"), func(m *logRepair, p *pass) error { return r.finishLog(m, p, w) }); err != nil {
		return err
	}
	if r.dir.shared.Continue(sharedEnd); sharedEnd == (segment.Position{}) {
		return nil
	}
	return r.queue.Do(sharedPosition(r.dir.shared.Segments.End()))
}

// readopt takes a log that Badger does not know back, with its state.
func (r *repair) readopt(v *survey) error {
	l, err := r.catalogue.attach(v.gid, v.reg)
	if err != nil {
		return err
	}
	l.start.Store(int64(v.start))
	l.setEnd(v.next)
	l.stored = v.start
	r.catalogue.add(l)
	return r.queue.Do(&Write{Sets: []KV{{registryKey(v.gid), v.reg.encode()}, {logKey(v.gid, 'f'), appendOffset(nil, v.start)}}})
}

// restoreState sets what the segments know of the state of the logs: all of it for
// those that Badger has lost, else what frames behind the last transaction set.
// Without its membership, a replica would be repaired as if it were the only one.
func (r *repair) restoreState(all []*survey, readopted map[uint32]bool) error {
	p := r.dir.beginPass("restoring state")
	state := salvagedState{values: map[string]stampedValue{}, dropped: map[string]uint64{}}
	for _, v := range all {
		var pos segment.Position
		if r.fresh || readopted[v.gid] {
			if err := state.addStateFrame(v); err != nil {
				return err
			}
		} else if r.catalogue.byGID(v.gid) != nil {
			pos, _ = r.kv.position(v.gid) // of one that cannot be read, all frames count
		}
		if err := state.addChanges(p, v, pos.Index); err != nil {
			return err
		}
	}
	w := &Write{}
	for k, value := range state.all {
		if value == nil {
			w.Deletes = append(w.Deletes, []byte(k))
		} else {
			w.Sets = append(w.Sets, KV{[]byte(k), value})
		}
		if len(w.Sets)+len(w.Deletes) >= 20 || len(value) > 64<<10 {
			if err := r.queue.Do(w); err != nil {
				return err
			}
			w = &Write{}
		}
	}
	w.Sets = append(w.Sets, KV{repairingKey(), []byte{1}})
	return r.queue.Do(w)
}

// findGaps drops the entries that lead nowhere, and notes what the index lacks then.
func (r *repair) findGaps(m *logRepair, p *pass) (err error) {
	l := m.log
	if err := r.queue.Do(&Write{Deletes: [][]byte{cursorKey(l.gid)}}); err != nil {
		return err
	}
	if err := r.adoptGeneration(l, m.survey); err != nil {
		return err
	}
	if m.several, err = l.several(); err != nil {
		return err
	}
	at := l.Start()
	err = r.dropBad(l, p, m.several && r.opt.KeepReplicated, func(e Entry) {
		if logindex.Own(e.at.Segment) {
			m.lastOwn = max(m.lastOwn, e.at.Segment)
		}
		if e.Base > at {
			m.gaps = append(m.gaps, span{at, e.Base})
		}
		at = max(at, e.Last+1)
	})
	m.gaps = append(m.gaps, span{at, math.MaxInt64})
	return err
}

// mendIndex takes in frames that have no entry, and gives up what is still missing.
func (r *repair) mendIndex(m *logRepair, p *pass, c *candidates, w testimony) error {
	l := m.log
	end := max(l.Next(), m.survey.next, m.gaps[len(m.gaps)-1].first)
	lost, err := m.fillGaps(p, c, end)
	if err != nil {
		return err
	}
	known, err := l.voids()
	if err != nil {
		return err
	}
	if high := record.Offset(w.high); r.behind && end < high {
		r.doubts = append(r.doubts, Doubt{Log: l.name, First: end, Next: high, What: "permanently lost, if they were assigned"})
	} else if l.flush.lazy() && r.dir.machineStopped(w) {
		r.doubts = append(r.doubts, l.lazyDoubt(end, w))
	}
	for _, gap := range lost {
		if known.past(gap.first) >= gap.next {
			continue
		}
		r.doubts = append(r.doubts, Doubt{Log: l.name, First: gap.first, Next: gap.next, What: "permanently lost"})
		if err := r.queue.Do(&Write{Sets: []KV{voidOf(l.gid, gap, "permanently lost; accepted in a repair")}}); err != nil {
			return err
		}
	}
	l.setEnd(end)
	return nil
}

// finishLog has a log continue behind all that it may have held, in a new segment.
func (r *repair) finishLog(m *logRepair, p *pass, w testimony) (err error) {
	l, v, end := m.log, m.survey, m.log.Next()
	switch {
	case m.several:
		err = r.mendSeveral(l)
	case isRaft(l.gid, l.state):
		err = r.mendEntries(l, v, p, end)
	}
	if err == nil && !m.several {
		err = l.skip(end, l.behindAll(w), "skipped by a repair")
	}
	if err != nil {
		return err
	}
	if v.last.Segment == 0 {
		v.last, _ = r.kv.position(l.gid) // zero if it is corrupt
	}
	v.last.Segment = max(v.last.Segment, m.lastOwn) // the number of a missing segment is not used again
	l.segs.Continue(v.last, true)
	if err := l.segs.Begin(); err != nil {
		return err
	}
	if err := l.segs.Sync(); err != nil {
		return err
	}
	return r.queue.Do(&Write{Sets: []KV{{logKey(l.gid, 'p'), appendPosition(nil, l.segs.End())}}})
}

// dropBad deletes the entries whose batch cannot be read, and tells stays of the
// others. With keep, only an entry that is itself damaged is deleted.
func (r *repair) dropBad(l *Log, p *pass, keep bool, stays func(Entry)) error {
	var good []Entry // of one index value
	index := reindexer{l: l}
	kept := Doubt{Log: l.name, What: "damaged batches are kept: the node replaces them from the other replicas once it runs"}
	var buf []byte
	take := func(e Entry, v []byte) error {
		p.read(e.Bytes)
		var err error
		if e.at.Segment != 0 {
			buf, err = l.segsOf(e.at.Segment).Read(e.at, buf[:0])
		} else if !whole(v) {
			err = errors.New("checksum")
		}
		switch {
		case err == nil:
		case !keep:
			return nil
		case e.Last < l.Start():
		case kept.Next == 0:
			kept.First, kept.Next = e.Base, e.Last+1
		default:
			kept.Next = e.Last + 1
		}
		good = append(good, e)
		return nil
	}
	err := l.scanStored(l.gen.Load(), 0, func(kv KV, from record.Offset) error {
		if good = good[:0]; l.expand(kv, from, take) != nil {
			good = good[:0]
		}
		for _, e := range good {
			stays(e)
		}
		if x, _ := decodeValue(kv.Key, kv.Value); len(good) > 0 && x.Batches == len(good) {
			return nil
		}
		return index.replace(kv, func() error {
			for _, e := range good {
				if err := index.add(e, nil); err != nil {
					return err
				}
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	if kept.Next > 0 {
		r.doubts = append(r.doubts, kept)
	}
	return index.finish()
}

// restartSequence drops the numbers of all transactions but the newest, so
// that no gap remains.
func (r *repair) restartSequence() error {
	last := sequenceKey(nil, r.committer.sequence.Load())
	err := r.tender.deleteKeys(prefixSequence, prefixSequence, func(k []byte) bool { return string(k) < string(last) })
	r.committer.seqs = sequences{low: r.committer.sequence.Load(), since: lookEvery}
	return err
}
