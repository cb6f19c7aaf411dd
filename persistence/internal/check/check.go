// Package check reads a store that is not open, through a copy of its Badger.
package check

import (
	"errors"
	"os"
	"strings"

	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/batchio"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/recovery"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Report is what Check found, or Repair left.
type Report struct {
	Sequence uint64 // of the last transaction
	Logs     []LogReport
	Doubts   []health.Doubt // empty: everything that was promised is there
	// Remarks are ranges in which no records lie though nothing is damaged:
	// given up in an earlier repair, or lost under a lazy policy.
	Remarks []health.Doubt
	Kept    string // where Repair put what it replaced
	// Disks are the directories of a store that has several, the main one first.
	Disks []DiskReport
	// LostDisks are those that Repair has removed from the store.
	LostDisks  []string
	onlyAbsent string // see OnlyAbsentDisk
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

// take moves the doubts that err consists of to r.
func (r *Report) take(err *error) {
	var d *health.ErrDamaged
	if errors.As(*err, &d) {
		r.Doubts = append(r.Doubts, d.Doubts...)
		*err = nil
	}
}

// inspector reads a closed store for Check. It starts none of the store's goroutines.
type inspector struct {
	*recovery.Loader
	disks *diskView
}

// Run implements persistence.Check. Each call of load returns the loader of a store that is not open.
func Run(load func() *recovery.Loader) (Report, error) {
	r, err := (&inspector{Loader: load()}).inspect(load)
	r.take(&err)
	return r, err
}

// AsideIsWhole reports whether the copy of Badger that an earlier start has set aside should be put back.
func AsideIsWhole(r Report) bool { return r.aside }

func (in *inspector) inspect(load func() *recovery.Loader) (r Report, err error) {
	if err := disks.CheckMain(in.Dir.Path); err != nil {
		return r, err
	}
	if err := in.Dir.LockWithKeys(); err != nil {
		return r, err
	}
	defer in.Dir.Unlock()
	if in.disks, err = openDisks(load().Dir); err != nil {
		return r, err
	}
	defer in.disks.Close()
	r, err = in.inspectStore(load)
	if r.take(&err); err == nil {
		in.disks.describe(&r)
	}
	return r, err
}

func (in *inspector) inspectStore(load func() *recovery.Loader) (r Report, err error) {
	if !storedir.Exists(in.Dir.Path) {
		if _, err := durability.Load(in.Dir, false); err != nil {
			return r, err
		}
		return r, errors.New("the directory holds no sluice data; check the path")
	}
	if err := in.Dir.CheckFormat(true); err != nil {
		return r, err
	}
	w, err := durability.Load(in.Dir, true)
	if err != nil {
		return r, err
	}
	if w.Clean {
		if r.Doubts, err = in.Dir.CheckSums(); err != nil {
			return r, err
		}
	}
	err = in.Dir.ReadID()
	if r.take(&err); err != nil {
		return r, err
	}
	r, err = in.inspectBadger(in.Dir.BadgerDir(), r, w)
	if r.take(&err); err != nil || len(r.Doubts) == 0 {
		return r, err
	}
	if _, err := os.Stat(in.Dir.AsideDir()); err != nil {
		return r, nil
	}
	// A start was killed or refused: what it has set aside is nearer to the
	// truth where Badger has cut its logs meanwhile, or where somebody has put
	// another Badger here.
	other := &inspector{Loader: load(), disks: in.disks}
	other.Dir.Lock, other.Dir.Cipher = in.Dir.Lock, in.Dir.Cipher
	a, err := other.inspectBadger(other.Dir.AsideDir(), Report{}, w)
	switch a.take(&err); {
	case err != nil:
	case len(a.Doubts) == 0:
		r.aside = true
		r.Doubts = append(r.Doubts, health.Doubt{What: "the safety copy of Badger made by an earlier start is intact; sluice repair restores it"})
	case a.Sequence >= r.Sequence:
		r = a
	}
	return r, nil
}

// inspectBadger looks at a copy of the Badger in from.
func (in *inspector) inspectBadger(from string, r Report, w durability.Checkpoint) (Report, error) {
	defer in.Dir.CloseSegments()
	copied, err := os.MkdirTemp("", "sluice-check-")
	if err != nil {
		return r, err
	}
	defer os.RemoveAll(copied)
	if err := in.openCopy(from, copied, w); err != nil {
		return r, err
	}
	defer in.KV.Close()
	return in.inspectLogs(r, w)
}

// openCopy copies the Badger in from to the empty directory copied, and opens it there.
func (in *inspector) openCopy(from, copied string, w durability.Checkpoint) error {
	// A missing directory is inspected like an empty one, which reports what it held.
	if _, err := os.Stat(from); !errors.Is(err, os.ErrNotExist) {
		if err := badgerdb.Copy(from, copied, false); err != nil {
			return err
		}
	}
	if err := badgerdb.RemoveEmpty(copied); err != nil {
		return err
	}
	if w.Clean {
		if err := in.Dir.RemoveLeftovers(copied); err != nil {
			return err
		}
	}
	if err := w.Manifest.Check(from); err != nil {
		return in.Dir.Broken(err)
	}
	if err := badgerdb.TryInChild(in.Dir, copied); err != nil {
		return in.Dir.Broken(err)
	}
	if err := in.KV.Open(copied); err != nil {
		return in.Dir.Broken(err)
	}
	return nil
}

// inspectLogs reads every batch of every log.
func (in *inspector) inspectLogs(r Report, w durability.Checkpoint) (Report, error) {
	if err := in.KV.LoadSequence(); err != nil {
		return r, err
	}
	r.Sequence = in.KV.Sequence()
	in.Catalogue.ReserveBelow(w.NextGID)
	if err := in.LoadLogs(); err != nil {
		return r, err
	}
	if err := in.disks.weigh(in.Loader); err != nil {
		return r, err
	}
	err := in.Examine(w)
	if r.take(&err); err != nil {
		return r, err
	}
	var shared map[uint32][]segment.Frame
	tails := len(r.Doubts) == 0 || in.TailsKnown(r.Sequence, w)
	if tails {
		t, err := in.SharedTail(w)
		if r.take(&err); err != nil {
			return r, err
		}
		shared = t.Batches
	}
	p := in.Dir.BeginPass("verifying")
	for _, l := range in.Catalogue.Indexes() {
		lr, doubts, err := readLog(l, p, in.disks.whyMissing)
		if err != nil {
			return r, err
		}
		r.Logs = append(r.Logs, lr)
		r.Doubts = append(append(r.Doubts, doubts...), in.disks.danglingLosses(l)...)
		if !tails {
			continue
		}
		t, err := recovery.ReadTail(l, shared[l.GID])
		if errors.Is(err, os.ErrNotExist) { // a link without its file
			if !w.Clean {
				r.Doubts = append(r.Doubts, health.Doubt{Log: l.Name, First: l.Next(), Next: l.Next(), What: err.Error()})
			}
			continue
		}
		if err != nil {
			if r.take(&err); err != nil {
				return r, err
			}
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
func (r *LogReport) addTail(t *recovery.Tail) {
	for _, f := range t.Frames {
		if f.Kind == segment.Batch && f.Count > 0 {
			r.Next, r.Batches, r.Bytes = f.Base+record.Offset(f.Count), r.Batches+1, r.Bytes+int64(f.At.Bytes)
		}
	}
}

// remark adds the voids of the log of t, and what it may have lost behind its
// tail, which the next start will take.
func (in *inspector) remark(rs []health.Doubt, t *recovery.Tail, w durability.Checkpoint) ([]health.Doubt, error) {
	voids, err := t.Log.OffsetGaps()
	if err != nil {
		return rs, err
	}
	for _, v := range voids {
		if v.Next > t.Log.Start() {
			rs = append(rs, health.Doubt{Log: t.Log.Name, First: v.First, Next: v.Next, What: v.Why})
		}
	}
	if t.Log.Policy().IsInterval() && durability.MachineStopped(in.Dir, w) {
		end := t.Log.Next()
		for _, f := range t.Frames {
			end = max(end, f.Base+record.Offset(f.Count))
		}
		rs = append(rs, recovery.IntervalLoss(t.Log, end, w))
	}
	return rs, nil
}

// singleDoubts is how many damaged batches of a log are named one by one.
const singleDoubts = 20

// appendDoubt joins d to an adjacent range, once there are singleDoubts.
func appendDoubt(doubts []health.Doubt, d health.Doubt) []health.Doubt {
	if n := len(doubts); n >= singleDoubts && doubts[n-1].Next == d.First {
		doubts[n-1].Next = d.Next
		return doubts
	}
	return append(doubts, d)
}

// recordsIn counts the records of an entry from start on. That of a partition may stand for an offset gap.
func recordsIn(e layout.Entry, payload []byte, start record.Offset) int64 {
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

// Log reads every batch of l.
func Log(l *index.Log, p *datadir.Pass) (r LogReport, doubts []health.Doubt, err error) {
	return readLog(l, p, func(string) string { return "" })
}

// readLog also names the batches of each missing or truncated segment for which whyMissing has a reason.
func readLog(l *index.Log, p *datadir.Pass, whyMissing func(path string) string) (r LogReport, doubts []health.Doubt, err error) {
	r = LogReport{Name: l.Name, Start: l.Start(), Next: l.Next()}
	var buf []byte
	sizes := recovery.FileSizes{}
	read := func(e layout.Entry) bool {
		if e.At.Segment != 0 && !sizes.Reach(l, e.At.Segment, e.At.Offset+int64(e.At.Bytes)) {
			if why := whyMissing(l.SegsOf(e.At.Segment).Path(e.At.Segment)); why != "" {
				doubts = appendJoined(doubts, health.Doubt{Log: l.Name, First: max(e.Base, r.Start), Next: e.Last + 1, What: why})
			}
			return true // of the others, examine or the sums have said so
		}
		p.Read(e.Bytes)
		r.Batches++
		r.Bytes += int64(e.Bytes)
		out, err := batchio.Read(l, e, buf[:0])
		if cap(out) > 0 {
			buf = out
		}
		var d *health.ErrDamaged
		if errors.As(err, &d) {
			doubts = appendDoubt(doubts, d.Doubts[0])
		} else if err != nil {
			doubts = appendDoubt(doubts, health.Doubt{Log: l.Name, First: e.Base, Next: e.Last + 1, What: err.Error()})
		} else {
			r.Records += recordsIn(e, out, r.Start)
			if l.Dir.Verified != nil {
				l.Dir.Verified(l.Name, out)
			}
		}
		return true
	}
	err = recovery.PastDamage(l, func(from record.Offset) error { return l.Entries(from, read) }, func(d health.Doubt) {
		if strings.HasPrefix(d.What, index.BadDirectory) {
			doubts = append(doubts, d)
		}
	})
	return r, doubts, err
}
