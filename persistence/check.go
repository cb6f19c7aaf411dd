package persistence

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Report is what Check found, or Repair left.
type Report struct {
	Sequence uint64 // of the last transaction
	Logs     []LogReport
	Doubts   []Doubt // empty: everything that was promised is there
	// Remarks are ranges in which no records lie though nothing is damaged:
	// given up in an earlier repair, or lost under a lazy policy.
	Remarks []Doubt
	Kept    string // where Repair put what it replaced
	// aside: the copy of Badger that an earlier start has set aside is whole,
	// and the one in use is not.
	aside bool
}

// LogReport is one log of a Report.
type LogReport struct {
	Name        string
	Start, Next record.Offset
	Records     int64 // that can be read
	Batches     int
	Bytes       int64
}

// Check reads everything in the store in dir, every batch and its checksum,
// and changes nothing. The store must not be open.
func Check(dir string, o Options) (Report, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return Report{}, fmt.Errorf("check: %w", err)
	}
	if _, err := os.Stat(dir); err != nil {
		return Report{}, fmt.Errorf("check: %w; name a node's data directory", err)
	}
	r, err := newInspector(dir, o).inspect()
	if r.take(&err); err != nil {
		return r, fmt.Errorf("check %s: %w", dir, err)
	}
	return r, nil
}

// take moves the doubts that err consists of to r.
func (r *Report) take(err *error) {
	var d *ErrDamaged
	if errors.As(*err, &d) {
		r.Doubts = append(r.Doubts, d.Doubts...)
		*err = nil
	}
}

// inspector reads a closed store for Check. It starts none of the store's goroutines.
type inspector struct {
	dir       *dataDir
	kv        *kvStore
	catalogue *catalogue
	committer *committer
	loader    *loader
}

func newInspector(dir string, o Options) *inspector {
	s := newStore(dir, o)
	return &inspector{dir: s.dir, kv: s.kv, catalogue: s.catalogue, committer: s.committer, loader: s.newLoader()}
}

func (in *inspector) inspect() (r Report, err error) {
	if err := in.dir.lockWithKeys(); err != nil {
		return r, err
	}
	defer in.dir.lock.Close()
	if !Exists(in.dir.path) {
		if _, err := in.dir.hearWitness(false); err != nil {
			return r, err
		}
		return r, errors.New("the directory holds no sluice data; check the path")
	}
	if err := in.dir.checkFormat(true); err != nil {
		return r, err
	}
	w, err := in.dir.hearWitness(true)
	if err != nil {
		return r, err
	}
	if w.clean {
		if r.Doubts, err = in.dir.checkSums(); err != nil {
			return r, err
		}
	}
	err = in.dir.readID()
	if r.take(&err); err != nil {
		return r, err
	}
	r, err = in.inspectBadger(in.dir.badgerDir(), r, w)
	if r.take(&err); err != nil || len(r.Doubts) == 0 {
		return r, err
	}
	if _, err := os.Stat(in.dir.asideDir()); err != nil {
		return r, nil
	}
	// A start was killed or refused: what it has set aside is nearer to the
	// truth where Badger has cut its logs meanwhile, or where somebody has put
	// another Badger here.
	other := newInspector(in.dir.path, *in.dir.opt)
	other.dir.lock, other.dir.cipher = in.dir.lock, in.dir.cipher
	a, err := other.inspectBadger(other.dir.asideDir(), Report{}, w)
	switch a.take(&err); {
	case err != nil:
	case len(a.Doubts) == 0:
		r.aside = true
		r.Doubts = append(r.Doubts, Doubt{What: "the safety copy of Badger made by an earlier start is intact; sluice repair restores it"})
	case a.Sequence >= r.Sequence:
		r = a
	}
	return r, nil
}

// inspectBadger looks at a copy of the Badger in from.
func (in *inspector) inspectBadger(from string, r Report, w testimony) (Report, error) {
	defer in.dir.closeSegments()
	copied, err := os.MkdirTemp("", "sluice-check-")
	if err != nil {
		return r, err
	}
	defer os.RemoveAll(copied)
	if err := in.openCopy(from, copied, w); err != nil {
		return r, err
	}
	defer in.kv.close()
	return in.inspectLogs(r, w)
}

// openCopy copies the Badger in from to the empty directory copied, and opens it there.
func (in *inspector) openCopy(from, copied string, w testimony) error {
	// A missing directory is inspected like an empty one, which reports what it held.
	if _, err := os.Stat(from); !errors.Is(err, os.ErrNotExist) {
		if err := copyBadger(from, copied, false); err != nil {
			return err
		}
	}
	if err := removeEmpty(copied); err != nil {
		return err
	}
	if err := w.manifest.check(from); err != nil {
		return in.dir.broken(err)
	}
	if err := in.dir.tryBadger(copied); err != nil {
		return in.dir.broken(err)
	}
	if err := in.kv.open(copied); err != nil {
		return in.dir.broken(err)
	}
	return nil
}

// inspectLogs reads every batch of every log.
func (in *inspector) inspectLogs(r Report, w testimony) (Report, error) {
	if err := in.loader.loadSequence(); err != nil {
		return r, err
	}
	r.Sequence = in.committer.sequence.Load()
	if err := in.loader.loadLogs(); err != nil {
		return r, err
	}
	if err := in.loader.examine(w); err != nil {
		var d *ErrDamaged
		if !errors.As(err, &d) {
			return r, err
		}
		r.Doubts = append(r.Doubts, d.Doubts...)
	}
	var shared map[uint32][]segment.Frame
	tails := len(r.Doubts) == 0 || in.kv.tailsKnown(r.Sequence, w)
	if tails {
		t, err := in.loader.sharedTail(w)
		if r.take(&err); err != nil {
			return r, err
		}
		shared = t.Batches
	}
	p := in.dir.beginPass("verifying")
	for _, l := range in.catalogue.sortedLogs() {
		lr, doubts, err := l.inspect(p)
		if err != nil {
			return r, err
		}
		r.Logs = append(r.Logs, lr)
		r.Doubts = append(r.Doubts, doubts...)
		if !tails {
			continue
		}
		t, err := readTail(l, shared[l.gid])
		if err != nil {
			var d *ErrDamaged
			if !errors.As(err, &d) {
				return r, err
			}
			r.Doubts = append(r.Doubts, d.Doubts...)
			continue
		}
		r.Logs[len(r.Logs)-1].addTail(t)
		if r.Remarks, err = in.remark(r.Remarks, t, w); err != nil {
			return r, err
		}
	}
	return r, nil
}

// addTail counts the batches that the next start will replay.
func (r *LogReport) addTail(t *tail) {
	for _, f := range t.frames {
		if f.Kind == segment.Batch && f.Count > 0 {
			r.Next, r.Batches, r.Bytes = f.Base+record.Offset(f.Count), r.Batches+1, r.Bytes+int64(f.At.Bytes)
		}
	}
}

// remark adds the voids of the log of t, and what it may have lost behind its
// tail, which the next start will take.
func (in *inspector) remark(rs []Doubt, t *tail, w testimony) ([]Doubt, error) {
	voids, err := t.log.voids()
	if err != nil {
		return rs, err
	}
	for _, v := range voids {
		if v.next > t.log.Start() {
			rs = append(rs, Doubt{Log: t.log.name, First: v.first, Next: v.next, What: v.why})
		}
	}
	if t.log.flush.lazy() && in.dir.machineStopped(w) {
		end := t.log.Next()
		for _, f := range t.frames {
			end = max(end, f.Base+record.Offset(f.Count))
		}
		rs = append(rs, t.log.lazyDoubt(end, w))
	}
	return rs, nil
}

// singleDoubts is how many damaged batches of a log are named one by one.
const singleDoubts = 20

// appendDoubt joins d to an adjacent range, once there are singleDoubts.
func appendDoubt(doubts []Doubt, d Doubt) []Doubt {
	if n := len(doubts); n >= singleDoubts && doubts[n-1].Next == d.First {
		doubts[n-1].Next = d.Next
		return doubts
	}
	return append(doubts, d)
}

// recordsIn counts the records of an entry from start on. That of a partition may stand for an offset gap.
func recordsIn(e Entry, payload []byte, start record.Offset) int64 {
	offsets := int64(e.Last + 1 - max(e.Base, start))
	switch b := record.Batch(payload); {
	case e.Index == 0 || len(b) < record.HeaderSize:
		return offsets
	case b.Control():
		return 0
	default:
		return min(int64(b.Count()), offsets)
	}
}

// inspect reads every batch of l.
func (l *Log) inspect(p *pass) (r LogReport, doubts []Doubt, err error) {
	r = LogReport{Name: l.name, Start: l.Start(), Next: l.Next()}
	var buf []byte
	sizes := fileSizes{}
	read := func(e Entry) bool {
		if e.at.Segment != 0 && !sizes.reach(l, e.at.Segment, e.at.Offset+int64(e.at.Bytes)) {
			return true // examine or the sums have said so
		}
		p.read(e.Bytes)
		r.Batches++
		r.Bytes += int64(e.Bytes)
		out, err := l.Read(e, buf[:0])
		if cap(out) > 0 {
			buf = out
		}
		var d *ErrDamaged
		if errors.As(err, &d) {
			doubts = appendDoubt(doubts, d.Doubts[0])
		} else if err != nil {
			doubts = appendDoubt(doubts, Doubt{Log: l.name, First: e.Base, Next: e.Last + 1, What: err.Error()})
		} else {
			r.Records += recordsIn(e, out, r.Start)
		}
		return true
	}
	err = l.pastDamage(func(from record.Offset) error { return l.Entries(from, read) }, func(d Doubt) {
		if strings.HasPrefix(d.What, badDirectory) {
			doubts = append(doubts, d)
		}
	})
	return r, doubts, err
}
