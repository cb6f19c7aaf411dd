// Package repair rebuilds a damaged store from what Badger and the segments still hold.
package repair

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/check"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/extsort"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/purge"
	"github.com/sluicehq/sluice/persistence/internal/recovery"
	"github.com/sluicehq/sluice/persistence/internal/segscan"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Env is what a repair knows of the store.
type Env struct {
	*recovery.Loader
	Queue          writes.Queue
	Purger         *purge.Purger
	ResumeAfter    func(write uint64) // gives new writes higher numbers
	KeepReplicated bool               // see persistence.Options
	LostDisks      []string           // likewise
}

// Repair is the state of one repair. The store's opening calls it wherever it would refuse;
// a nil one accepts no damage.
type Repair struct {
	Env

	losses []health.Doubt
	fresh  bool   // Badger is recreated
	behind bool   // Badger may lack transactions at the end
	kept   string // the one that was there

	disks      *disks.Salvage
	lost       []string        // the disks that are declared lost
	onLostDisk map[uint32]bool // the logs that had segments there
}

// Run repairs the store in which a check has found damage. open opens it, and it stays open.
func Run(env Env, found check.Report, open func(*Repair) error) (check.Report, error) {
	lost, err := lostDisks(found, env.LostDisks)
	if err != nil {
		return found, err
	}
	r := &Repair{Env: env, lost: lost, losses: found.Doubts}
	r.Dir.ScanLogs = nil // the check has listed them
	if check.AsideIsWhole(found) {
		if err := r.putBack(); err != nil {
			return found, err
		}
	}
	if err := open(r); err != nil {
		return found, err
	}
	out := check.Report{Sequence: r.KV.Sequence(), Doubts: r.losses, Kept: r.kept, LostDisks: lost}
	out.Disks = slices.DeleteFunc(check.ListDisks(r.Dir), func(d check.DiskReport) bool { return slices.Contains(lost, d.Dir) })
	p := r.Dir.BeginPass("verifying the result")
	for _, l := range r.Catalogue.Indexes() {
		lr, _, err := check.Log(l, p)
		if err != nil {
			return out, err
		}
		out.Logs = append(out.Logs, lr)
	}
	return out, nil
}

// putBack makes what an earlier start has set aside the Badger in use.
func (r *Repair) putBack() error {
	r.kept = damagedName(r.Dir.BadgerDir())
	if err := os.Rename(r.Dir.BadgerDir(), r.kept); err != nil {
		return err
	}
	if err := os.Rename(r.Dir.AsideDir(), r.Dir.BadgerDir()); err != nil {
		return err
	}
	return segment.SyncDir(r.Dir.Faults, r.Dir.Path)
}

// KeepAside puts what Badger's opening may have destroyed where the user finds
// it. Without a repair it is deleted.
func (r *Repair) KeepAside(dd *datadir.Dir) error {
	if r == nil || r.kept != "" {
		return os.RemoveAll(dd.AsideDir())
	}
	if _, err := os.Stat(dd.AsideDir()); err != nil {
		return nil
	}
	r.kept = damagedName(dd.BadgerDir())
	return os.Rename(dd.AsideDir(), r.kept)
}

func damagedName(dir string) string {
	return dir + ".damaged-" + time.Now().UTC().Format("20060102T150405.000000")
}

// Accepts says whether err is damage that a repair deals with.
func (r *Repair) Accepts(err error) bool {
	return r != nil && health.IsDamage(err)
}

// ReplaceBadger puts a Badger that cannot be opened out of the way.
func (r *Repair) ReplaceBadger() error {
	r.behind = true
	if err := badgerdb.SetAside(r.Dir); err != nil {
		return err
	}
	// The MANIFEST is looked for first: the trial would create one.
	if !r.KV.Opened() && badgerdb.HasManifest(r.Dir.BadgerDir()) && badgerdb.TryInChild(r.Dir, r.Dir.BadgerDir()) == nil {
		return nil // damage that it can live with; what is missing will show
	}
	kept := damagedName(r.Dir.BadgerDir())
	if err := os.Rename(r.Dir.BadgerDir(), kept); err != nil {
		return err
	}
	r.fresh, r.kept = true, kept
	if err := os.MkdirAll(r.Dir.BadgerDir(), 0o700); err != nil {
		return err
	}
	return segment.SyncDir(r.Dir.Faults, r.Dir.Path)
}

// Run makes every log whole: the union of what Badger and the segments hold.
// sequence is the last transaction that Badger had.
func (r *Repair) Run(sequence uint64, w durability.Checkpoint) error {
	r.behind = r.behind || sequence < w.Sequence
	if r.TailsKnown(sequence, w) {
		if _, err := r.SharedTail(w); err != nil {
			r.behind = true
		}
	}
	stateRestored, err := r.begin()
	if err != nil {
		return err
	}
	scans, err := r.recoverLogs(stateRestored)
	if err != nil {
		return err
	}
	var logs []*logRepair
	for _, l := range r.Catalogue.Indexes() {
		logs = append(logs, &logRepair{log: l, scan: cmp.Or(scans[l.GID], &segscan.Log{GID: l.GID})})
	}
	if err := r.repairLogs(logs, w); err != nil {
		return err
	}
	if err := r.restartSequence(); err != nil {
		return err
	}
	return r.Queue.Apply(writes.Changes{Deletes: [][]byte{keys.Repairing()}})
}

// begin marks the store as under repair, or learns how far an interrupted repair came.
func (r *Repair) begin() (stateRestored bool, err error) {
	stage, interrupted, err := r.KV.Get(keys.Repairing())
	_, wasBehind, failed := r.KV.Get(keys.Repaired())
	if err := errors.Join(err, failed); err != nil {
		return false, err
	}
	marks := []layout.KV{{Key: keys.UncheckedTransactions(), Value: []byte{1}}}
	if !interrupted {
		marks = append(marks, layout.KV{Key: keys.Repairing(), Value: []byte{0}})
	}
	if r.behind = r.behind || interrupted && wasBehind; r.behind {
		marks = append(marks, layout.KV{Key: keys.Repaired(), Value: []byte{1}})
	}
	return slices.Equal(stage, []byte{1}), r.Queue.Apply(writes.Changes{Sets: marks})
}

// recoverLogs scans the segments, and gives Badger the state and the logs that it lacks.
func (r *Repair) recoverLogs(stateRestored bool) (map[uint32]*segscan.Log, error) {
	generations := map[uint32]uint32{}
	for _, l := range r.Catalogue.Indexes() {
		if g := l.Generation(); g != nil {
			generations[l.GID] = g.Number
		}
	}
	all, err := segscan.All(r.Dir, generations)
	if err != nil {
		return nil, err
	}
	named := r.lostPartitions()
	all = withNamed(all, named)
	scans, unregistered := map[uint32]*segscan.Log{}, map[uint32]bool{}
	for _, v := range all {
		scans[v.GID] = v
		unregistered[v.GID] = r.Catalogue.Index(v.GID) == nil && v.Known && !r.Reclaimer.Forgets(v.GID) && (v.Next > 0 || named[v.GID] != "")
		r.Catalogue.ReserveBelow(v.GID + 1)
		r.ResumeAfter(v.Last.Write)
	}
	if !stateRestored { // first: a registered log is taken to have its state
		if err := r.restoreState(all, unregistered); err != nil {
			return nil, err
		}
	}
	for _, v := range all {
		if !unregistered[v.GID] {
			continue
		}
		if err := r.readopt(v, named[v.GID] != ""); err != nil {
			return nil, fmt.Errorf("log %s: %w", v.Reg.Name, err)
		}
	}
	return scans, nil
}

// repairLogs finds the gaps of all logs before it fills any, so that shared segments are read once.
func (r *Repair) repairLogs(logs []*logRepair, w durability.Checkpoint) error {
	c := &candidates{Sorter: extsort.New(r.Dir.Path)}
	defer c.Close()
	each := func(p *datadir.Pass, step func(*logRepair, *datadir.Pass) error) error {
		for _, m := range logs {
			if err := step(m, p); err != nil {
				return fmt.Errorf("log %s: %w", m.log.Name, err)
			}
		}
		return nil
	}
	if err := each(r.Dir.BeginPass("dropping damaged batches"), r.findGaps); err != nil {
		return err
	}
	search, gaps := r.Dir.BeginPass("searching for missing batches"), 0
	for _, m := range logs {
		m.firstGap, gaps = gaps, gaps+len(m.gaps)
	}
	if err := each(search, func(m *logRepair, p *datadir.Pass) error { return m.search(p, c) }); err != nil {
		return err
	}
	sharedEnd, err := r.searchShared(search, logs, c, w)
	if err != nil {
		return err
	}
	if err := each(r.Dir.BeginPass("indexing"), func(m *logRepair, p *datadir.Pass) error { return r.repairIndex(m, p, c, w) }); err != nil {
		return err
	}
	if err := each(r.Dir.BeginPass("finishing the logs"), func(m *logRepair, p *datadir.Pass) error { return r.finishLog(m, p, w) }); err != nil {
		return err
	}
	if r.Dir.Shared.Continue(sharedEnd); sharedEnd == (segment.Position{}) {
		return nil
	}
	return r.Queue.Apply(writes.Changes{Sets: layout.SharedPosition(r.Dir.Shared.Segments.End())})
}

// readopt takes a log that Badger does not know back, with its state.
func (r *Repair) readopt(v *segscan.Log, partition bool) error {
	err := r.Catalogue.Attach(v.GID, v.Reg, func(l *index.Log) error {
		l.SetStart(v.Start)
		l.SetEnd(v.Next)
		if p := l.Placement; p != nil {
			p.SetHome(p.DiskOf(cmp.Or(l.Segs.Last(), l.Packs.Last())))
		}
		return nil
	})
	if err != nil {
		return err
	}
	sets := []layout.KV{{Key: keys.Registry(v.GID), Value: v.Reg.Encode()}, {Key: keys.Log(v.GID, keys.Start), Value: keys.AppendOffset(nil, v.Start)}}
	_, hasMembers, err := r.KV.Get(keys.Log(v.GID, keys.ConfState))
	if err != nil {
		return err
	}
	if partition && !hasMembers {
		sets = append(sets, layout.KV{Key: keys.Unclean(v.GID), Value: []byte(UnknownMembers)})
	}
	return r.Queue.Apply(writes.Changes{Sets: sets})
}

// restoreState sets what the segments know of the state of the logs: all of it for
// those that Badger has lost, else what frames behind the last transaction set.
// Without its membership, a replica would be repaired as if it were the only one.
func (r *Repair) restoreState(all []*segscan.Log, readopted map[uint32]bool) error {
	p := r.Dir.BeginPass("restoring state")
	state := segscan.NewState()
	for _, v := range all {
		var pos segment.Position
		if r.fresh || readopted[v.GID] {
			if err := state.AddStateFrame(v); err != nil {
				return err
			}
		} else if r.Catalogue.Index(v.GID) != nil {
			pos, _ = r.KV.Position(v.GID) // of one that cannot be read, all frames count
		}
		if err := state.AddChanges(p, v, pos.Index); err != nil {
			return err
		}
	}
	w := writes.Changes{}
	for k, value := range state.All {
		if value == nil {
			w.Deletes = append(w.Deletes, []byte(k))
		} else {
			w.Sets = append(w.Sets, layout.KV{Key: []byte(k), Value: value})
		}
		if len(w.Sets)+len(w.Deletes) >= 20 || len(value) > 64<<10 {
			if err := r.Queue.Apply(w); err != nil {
				return err
			}
			w = writes.Changes{}
		}
	}
	w.Sets = append(w.Sets, layout.KV{Key: keys.Repairing(), Value: []byte{1}})
	return r.Queue.Apply(w)
}

// finishLog has a log continue behind all that it may have held, in a new segment.
func (r *Repair) finishLog(m *logRepair, p *datadir.Pass, w durability.Checkpoint) (err error) {
	l, v, end := m.log, m.scan, m.log.Next()
	switch {
	case m.several:
		err = r.repairReplicated(l)
	case l.IsRaft():
		err = r.repairOnlyReplica(m, p, w)
	default:
		err = recovery.Skip(l, end, recovery.BehindAll(l, w), layout.SkippedByRepair)
	}
	if err != nil {
		return err
	}
	if v.Last.Segment == 0 {
		v.Last, _ = r.KV.Position(l.GID) // zero if it is corrupt
	}
	v.Last.Segment = max(v.Last.Segment, m.lastOwn) // the number of a missing segment is not used again
	l.Segs.Continue(v.Last, true)
	if err := l.Segs.Begin(); err != nil {
		return err
	}
	if err := l.Segs.Sync(); err != nil {
		return err
	}
	changes := writes.Set(keys.Log(l.GID, keys.Position), layout.AppendPosition(nil, l.Segs.End()))
	if home := l.Placement.Unsaved(); home != nil {
		changes.Sets = append(changes.Sets, layout.KV{Key: keys.Home(l.GID), Value: home})
	}
	return r.Queue.Apply(changes)
}

// restartSequence drops the numbers of all transactions but the newest, so
// that no gap remains.
func (r *Repair) restartSequence() error {
	last := keys.AppendSequence(nil, r.KV.Sequence())
	err := r.Purger.DeleteKeys(keys.PrefixSequence, keys.PrefixSequence, func(k []byte) bool { return string(k) < string(last) })
	r.KV.ForgetSequences()
	return err
}

// adoptGeneration makes sure that of l a generation counts whose segments are
// there: if Badger does not know of one, the one that v has found. What lies in
// other segments below its end does not count any more, and may go any time.
func (r *Repair) adoptGeneration(l *index.Log, v *segscan.Log) error {
	g := l.Generation()
	if g == nil && v.Generation != 0 {
		g = &index.Generation{Number: v.Generation, To: v.GenerationEnd}
		if err := l.OpenGeneration(g, 0); err != nil {
			return err
		}
		if err := r.Queue.Apply(writes.Set(keys.Generation(l.GID), g.Encode())); err != nil {
			return err
		}
		l.SetGeneration(g)
	}
	return nil
}
