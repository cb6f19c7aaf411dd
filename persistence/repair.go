package persistence

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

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
	for _, l := range s.catalogue.sortedLogs() {
		lr, _, err := l.inspect()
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

// mend makes every log whole: the union of what Badger and the segments hold.
func (r *repair) mend(w testimony) error {
	marks := []KV{{UncheckedTransactionsKey(), []byte{1}}}
	if r.behind {
		marks = append(marks, KV{RepairedKey(), []byte{1}})
	}
	if err := r.queue.Do(&Write{Sets: marks}); err != nil {
		return err
	}
	all, err := r.dir.surveyAll()
	if err != nil {
		return err
	}
	surveys, readopted := map[uint32]*survey{}, map[uint32]bool{}
	for _, v := range all {
		surveys[v.gid] = v
		if r.catalogue.byGID(v.gid) == nil && v.known && !r.tender.forgets(v.gid) {
			if err := r.readopt(v); err != nil {
				return fmt.Errorf("log %s: %w", v.reg.name, err)
			}
			readopted[v.gid] = true
		}
		r.catalogue.reserveBelow(v.gid + 1)
		r.queue.resumeAfter(v.last.Write)
	}
	if err := r.restoreState(all, readopted); err != nil {
		return err
	}
	shared, sharedEnd, err := r.salvageShared(w)
	if err != nil {
		return err
	}
	for _, l := range r.catalogue.sortedLogs() {
		v := surveys[l.gid]
		if v == nil {
			v = &survey{gid: l.gid}
		}
		if err = v.addCopies(l.segs.Folder(), shared[l.gid]); err == nil {
			err = r.mendLog(l, v, w)
		}
		if v.batches = nil; err != nil {
			return fmt.Errorf("log %s: %w", l.name, err)
		}
	}
	if r.dir.shared.Continue(sharedEnd); sharedEnd != (segment.Position{}) {
		if err := r.queue.Do(sharedPosition(r.dir.shared.Segments.End())); err != nil {
			return err
		}
	}
	return r.restartSequence()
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
	for _, v := range all {
		if r.fresh || readopted[v.gid] {
			continue
		}
		var pos segment.Position
		if l := r.catalogue.byGID(v.gid); l != nil {
			pos, _ = r.kv.position(l.gid) // of one that cannot be read, all frames count
		}
		v.states = nil
		v.metas = slices.DeleteFunc(v.metas, func(m indexed) bool { return m.index <= pos.Index })
	}
	state, err := stateOf(all)
	if err != nil {
		return err
	}
	w := &Write{}
	for k, value := range state {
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
	return r.queue.Do(w)
}

// mendLog drops entries that lead nowhere, takes in frames that have none,
// gives up what is still missing, and begins a new segment.
func (r *repair) mendLog(l *Log, v *survey, w testimony) error {
	pos, err := r.kv.position(l.gid)
	if err != nil {
		pos = segment.Position{}
	}
	if err := r.queue.Do(&Write{Deletes: [][]byte{cursorKey(l.gid)}}); err != nil {
		return err
	}
	if err := r.adoptGeneration(l, v); err != nil {
		return err
	}
	several, err := l.several()
	if err != nil {
		return err
	}
	good, err := r.dropBad(l, several && r.opt.KeepReplicated)
	if err != nil {
		return err
	}
	end := max(l.Next(), v.next)
	found, lost := merge(good, v.batches, l.Start(), end)
	known, err := l.voids()
	if err != nil {
		return err
	}
	for part := range slices.Chunk(found, tendKeys) {
		index := l.anyIndexWriter()
		for _, e := range part {
			if e.Base == l.Rewritten() {
				index.endRun()
			}
			index.add(e, nil)
		}
		if err := r.queue.Do(&Write{Sets: index.take()}); err != nil {
			return err
		}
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
	switch {
	case several:
		err = r.mendSeveral(l)
	case isRaft(l.gid, l.state):
		err = r.mendEntries(l, v, end)
	}
	if err == nil && !several {
		err = l.skip(end, l.behindAll(w), "skipped by a repair")
	}
	if err != nil {
		return err
	}
	if v.last.Segment == 0 {
		v.last = pos
	}
	for _, e := range good { // the number of a missing segment is not used again
		if logindex.Own(e.at.Segment) {
			v.last.Segment = max(v.last.Segment, e.at.Segment)
		}
	}
	l.segs.Continue(v.last, true)
	if err := l.segs.Begin(); err != nil {
		return err
	}
	if err := l.segs.Sync(); err != nil {
		return err
	}
	return r.queue.Do(&Write{Sets: []KV{{logKey(l.gid, 'p'), appendPosition(nil, l.segs.End())}}})
}

// dropBad deletes the entries whose batch cannot be read, and returns the
// others. With keep, only an entry that is itself damaged is deleted.
func (r *repair) dropBad(l *Log, keep bool) (good []Entry, err error) {
	var bad [][]byte
	kept := Doubt{Log: l.name, What: "damaged batches are kept: the node replaces them from the other replicas once it runs"}
	var buf []byte
	take := func(e Entry, v []byte) error {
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
	err = l.scanStored(l.gen.Load(), 0, func(kv KV, from record.Offset) error {
		before := len(good)
		if l.expand(kv, from, take) != nil || len(good) == before {
			good, bad = good[:before], append(bad, slices.Clone(kv.Key))
			return nil
		}
		if x, _ := decodeValue(kv.Key, kv.Value); x.Batches == len(good)-before {
			return nil
		}
		rest := l.indexWriterAt(kv.Key)
		for _, e := range good[before:] {
			rest.add(e, nil)
		}
		return l.beginEdit().commit([]KV{kv}, rest.take()...)
	})
	if err != nil {
		return nil, err
	}
	if kept.Next > 0 {
		r.doubts = append(r.doubts, kept)
	}
	for part := range slices.Chunk(bad, tendKeys) {
		if err := r.queue.Do(&Write{Deletes: part}); err != nil {
			return nil, err
		}
	}
	return good, nil
}

// merge finds frames for the gaps between entries in [start, end), and the
// gaps that remain.
func merge(good []Entry, frames []segment.Frame, start, end record.Offset) (found []Entry, lost []span) {
	at := start
	gap := func(to record.Offset) {
		for _, f := range frames {
			last := f.Base + record.Offset(f.Count) - 1
			// A copy that overlaps the batch before it is of an entry that was truncated.
			copied := logindex.Pack(f.At.Segment) || logindex.Shared(f.At.Segment)
			if last < at || last >= to || copied && f.Base < at && at > start {
				continue
			}
			if f.Base > at {
				lost = append(lost, span{at, f.Base})
			}
			e := frameEntry(&f)
			// It may begin before the log does, which is so then for its readers, or
			// with the offsets of what a rewriting has dropped.
			if at > start {
				e.Base = max(e.Base, at)
			}
			found = append(found, e)
			at = last + 1
		}
		if at < to {
			lost = append(lost, span{at, to})
		}
	}
	for _, e := range good {
		if e.Last < at {
			continue
		}
		if e.Base > at {
			gap(e.Base)
		}
		at = e.Last + 1
	}
	if at < end {
		gap(end)
	}
	return found, lost
}

// restartSequence drops the numbers of all transactions but the newest, so
// that no gap remains.
func (r *repair) restartSequence() error {
	last := sequenceKey(nil, r.committer.sequence.Load())
	err := r.tender.deleteKeys(prefixSequence, prefixSequence, func(k []byte) bool { return string(k) < string(last) })
	r.committer.seqs = sequences{low: r.committer.sequence.Load(), since: lookEvery}
	return err
}
