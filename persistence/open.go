package persistence

import (
	"errors"
	"fmt"
	"os"
)

// recovery starts the components of a store in order, and brings them to the state that
// the last run acknowledged. It is dropped once the store is open.
type recovery struct {
	opt       *Options
	dir       *dataDir
	kv        *kvStore
	health    *health
	space     *space
	catalogue *catalogue
	queue     *writeQueue
	committer *committer
	witness   *witness
	tender    *tender
	loader    *loader
	repair    *repair // in Repair only

	openedAt uint64 // see Store
	doubts   []Doubt
}

// open brings the store up: the lock, the witness, Badger, the logs, and what
// lies behind them. Every step that finds something in doubt refuses.
func (rc *recovery) open() (err error) {
	if err := os.MkdirAll(rc.dir.path, 0o700); err != nil {
		return err
	}
	if err := rc.dir.lockWithKeys(); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			rc.abandon()
		}
	}()
	if err := rc.dir.removeSnapshotLinks(); err != nil { // left by a crash during a backup
		return err
	}
	old := Exists(rc.dir.path)
	if err := rc.dir.checkFormat(old); err != nil {
		if !rc.repair.accepts(err) {
			return err
		}
		if err := rc.dir.upgradeFormat(packedFormat); err != nil { // what the store holds is unknown
			return err
		}
	}
	if err := rc.dir.settleKeys(old); err != nil {
		return err
	}
	if err := rc.keepID(); err != nil {
		return err
	}
	w, err := rc.dir.hearWitness(old)
	if err != nil && !rc.repair.accepts(err) {
		return err
	}
	for _, d := range []string{rc.dir.badgerDir(), rc.dir.segmentDir()} {
		if err := os.MkdirAll(d, 0o700); err != nil {
			return err
		}
	}
	if err := rc.space.init(); err != nil {
		return err
	}
	if err := rc.prepareBadger(old, w); err != nil {
		if !rc.repair.accepts(err) {
			return err
		}
		if err := rc.repair.replaceBadger(); err != nil {
			return err
		}
	}
	if err := rc.witness.start(w); err != nil {
		return err
	}
	if err := rc.dir.rotateBadger(); err != nil { // after the checkpoint: sums no longer apply
		rc.opt.Log.Warn("Badger keeps its previous data key until the next start", "err", err)
	}
	if err = rc.kv.open(rc.dir.badgerDir()); err != nil {
		err = rc.dir.broken(err)
		if !rc.repair.accepts(err) {
			return err
		}
		if err := rc.repair.replaceBadger(); err != nil {
			return err
		}
		if err = rc.kv.open(rc.dir.badgerDir()); err != nil {
			return err
		}
	}
	if err := rc.recover(old, w); err != nil {
		return err
	}
	if err := rc.stamp(); err != nil {
		return err
	}
	if err := rc.witness.settle(); err != nil {
		return err
	}
	rc.health.live.Store(true)
	rc.tender.start(rc.catalogue.sortedLogs())
	_ = rc.space.writable()             // logs a full disk, or writes the ballast
	_ = os.RemoveAll(rc.dir.spillDir()) // a leftover does no harm
	return rc.keepAside()
}

// stamp commits a transaction of which the witness hears before anything else
// happens: so a Badger from before this opening is known as such, however soon
// the process is killed. A volume without room is no reason not to open.
func (rc *recovery) stamp() error {
	if rc.repair != nil {
		return nil
	}
	if err := rc.queue.Do(&Write{}); err != nil && !errors.Is(err, ErrNoSpace) {
		return err
	}
	return nil
}

// abandon undoes an opening that was refused.
func (rc *recovery) abandon() {
	rc.committer.stop()
	if rc.kv.db != nil {
		rc.kv.close()
	}
	if rc.witness.f != nil {
		rc.witness.stop(false)
	}
	rc.dir.closeSegments()
	rc.dir.lock.Close()
}

// hearWitness reads the witness and weighs it against what is there.
func (dd *dataDir) hearWitness(old bool) (testimony, error) {
	w, err := readWitness(dd.path)
	switch {
	case errors.Is(err, errNoWitness) && !old:
		return testimony{clean: true}, nil
	case errors.Is(err, errNoWitness):
		return w, dd.doubtAll(err.Error() + ": cannot verify that the newest transactions are on disk")
	case err != nil:
		return w, err
	case !old && w.sequence > 0:
		return w, dd.doubtAll(fmt.Sprintf("Badger and the segments are missing, but the durability checkpoint records %d transactions", w.sequence))
	}
	return w, nil
}

// prepareBadger makes sure that Badger may be opened here.
func (rc *recovery) prepareBadger(old bool, w testimony) error {
	if err := removeEmpty(rc.dir.badgerDir()); err != nil {
		return err
	}
	if !old {
		return rc.space.ensure(criticalBudget)
	}
	if w.clean {
		if err := rc.space.ensure(openBytes); err != nil {
			return err
		}
		doubts, err := rc.dir.checkSums()
		if err == nil && len(doubts) > 0 {
			err = &ErrDamaged{Dir: rc.dir.path, Doubts: append(doubts, rc.dir.doubtLogs()...)}
		}
		return err
	}
	if err := rc.setAsideIfRoom(); err != nil {
		return err
	}
	if w.sequence > 0 {
		if err := w.manifest.check(rc.dir.badgerDir()); err != nil {
			return rc.dir.broken(err)
		}
	}
	// The child is tried even without room: it first deletes what an interrupted
	// flush or compaction left. If it fails then, that is no sign of damage.
	err := rc.dir.tryBadger(rc.dir.badgerDir())
	if full := rc.space.ensure(rc.dir.flushBytes()); full != nil {
		return full
	}
	if err != nil {
		return rc.dir.broken(err)
	}
	return nil
}

func (dd *dataDir) broken(err error) error {
	return dd.doubtAll("Badger cannot be opened: " + err.Error())
}

// doubtAll says what, and what it may mean for each log.
func (dd *dataDir) doubtAll(what string) error {
	return &ErrDamaged{Dir: dd.path, Doubts: append([]Doubt{{What: what}}, dd.doubtLogs()...)}
}

// recover learns from Badger what is live, starts the committer, and replays
// the frames that Badger does not know yet.
func (rc *recovery) recover(old bool, w testimony) error {
	rc.queue.high.Store(w.high)
	rc.queue.highBefore = w.high
	rc.catalogue.reserveBelow(w.nextGID)
	if err := rc.loader.loadSequence(); err != nil {
		return err
	}
	if err := rc.loader.loadLogs(); err != nil && !rc.repair.accepts(err) {
		return err
	}
	if old {
		if err := rc.loader.examine(w); err != nil && !rc.repair.accepts(err) {
			return err
		}
	}
	if rc.repair != nil && rc.committer.sequence.Load() < w.sequence {
		rc.repair.behind = true
	}
	rc.openedAt = rc.committer.sequence.Load()
	rc.committer.sequence.Store(max(rc.committer.sequence.Load(), w.sequence))
	rc.committer.start()
	if rc.repair != nil {
		if rc.kv.tailsKnown(rc.openedAt, w) {
			if _, err := rc.loader.sharedTail(w); err != nil {
				rc.repair.behind = true
			}
		}
		return rc.repair.mend(w)
	}
	if err := rc.replay(w); err != nil {
		return err
	}
	if err := rc.settleGenerations(); err != nil {
		return err
	}
	if !w.clean { // the checkpoint lags behind the last appends before a crash
		for _, l := range rc.catalogue.sortedLogs() {
			rc.queue.high.Store(max(rc.queue.high.Load(), int64(l.Next())))
		}
	}
	return rc.skipDoubtful(w)
}
