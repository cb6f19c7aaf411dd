package persistence

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/migrate"
	"github.com/sluicehq/sluice/persistence/internal/recovery"
	"github.com/sluicehq/sluice/persistence/internal/repair"
)

// opening starts the parts of a store in order, and brings them to the state that
// the last run acknowledged. It is dropped once the store is open.
type opening struct {
	*Store
	loader *recovery.Loader
	repair *repair.Repair // in Repair only
	// migrates says that this opening brings the store to the current format. recover decides it.
	migrates bool
}

// run brings the store up: the lock, the witness, Badger, the logs, and what
// lies behind them. Every step that finds something in doubt refuses.
func (rc *opening) run() (err error) {
	if err := disks.CheckMain(rc.dir.Path); err != nil {
		return err
	}
	if err := durable.MakeDir(rc.dir.Path, 0o700); err != nil {
		return err
	}
	if err := rc.dir.LockWithKeys(); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			rc.abandon()
		}
	}()
	old := storedir.Exists(rc.dir.Path)
	if err := rc.loadDisks(old); err != nil {
		return err
	}
	if err := os.RemoveAll(rc.dir.SnapshotDir()); err != nil { // left by a crash during a backup
		return err
	}
	if err := rc.checkFormat(old); err != nil {
		return err
	}
	if err := rc.dir.SettleKeys(old); err != nil {
		return err
	}
	if err := rc.dir.ReadID(); err != nil && !rc.repair.Accepts(err) {
		return err
	}
	if rc.dir.ID == "" {
		if err := rc.dir.NewID(); err != nil {
			return err
		}
	}
	w, err := durability.Load(rc.dir, old)
	if err != nil && !rc.repair.Accepts(err) {
		return err
	}
	w.Sequence = max(w.Sequence, rc.repair.SequenceOfDisks())
	for _, d := range []string{rc.dir.BadgerDir(), rc.dir.SegmentDir()} {
		if err := os.MkdirAll(d, 0o700); err != nil {
			return err
		}
	}
	if err := rc.space.Init(); err != nil {
		return err
	}
	if err := recovery.PrepareBadger(rc.dir, rc.space, old, w); err != nil {
		if !rc.repair.Accepts(err) {
			return err
		}
		if err := rc.repair.ReplaceBadger(); err != nil {
			return err
		}
	}
	// A repair may bring back state of any age from the segments, which the next Open must migrate.
	// It says so only here, where a full disk has had its reserve released.
	if rc.repair != nil {
		if err := rc.dir.WriteFormat(0); err != nil {
			return err
		}
	}
	if err := rc.witness.Start(w); err != nil {
		return err
	}
	if err := badgerdb.RotateKey(rc.dir); err != nil { // after the checkpoint: sums no longer apply
		rc.opt.Log.Warn("Badger keeps its previous data key until the next start", "err", err)
	}
	if err = rc.kv.Open(rc.dir.BadgerDir()); err != nil {
		err = rc.dir.Broken(err)
		if !rc.repair.Accepts(err) {
			return err
		}
		if err := rc.repair.ReplaceBadger(); err != nil {
			return err
		}
		if err = rc.kv.Open(rc.dir.BadgerDir()); err != nil {
			return err
		}
	}
	if err := rc.repair.RepairDisks(); err != nil {
		return err
	}
	if err := rc.recover(old, w); err != nil {
		return err
	}
	rc.dir.Disks.RemoveBackupLinks() // only now are those disks accepted
	if err := rc.dir.Disks.Activate(rc.loader); err != nil {
		return err
	}
	rc.queue.resume(rc.catalogue.sortedLogs())
	if err := rc.stamp(); err != nil {
		return err
	}
	if rc.migrates {
		if err := migrate.Run(rc.dir, rc.migrationSteps()); err != nil {
			return err
		}
	}
	if err := rc.witness.Settle(); err != nil {
		return err
	}
	rc.health.Live.Store(true)
	rc.startBackground()
	_ = rc.space.Writable()             // logs a full disk, or writes the ballast
	_ = os.RemoveAll(rc.dir.SpillDir()) // a leftover does no harm
	return rc.repair.KeepAside(rc.dir)
}

// checkFormat refuses a format that this program does not know, and writes that of a new store.
func (rc *opening) checkFormat(old bool) error {
	switch err := rc.dir.CheckFormat(old); {
	case err != nil && !rc.repair.Accepts(err):
		return err
	case !old && rc.repair == nil:
		return rc.dir.WriteFormat(len(rc.migrationSteps()))
	}
	return nil
}

// migrationSteps returns the whole table.
func (rc *opening) migrationSteps() []migrate.Step {
	steps := migrate.Store{Logs: rc.catalogue.Indexes, Queue: rc.queue}.Steps()
	for _, m := range rc.opt.Migrations {
		steps = append(steps, migrate.Step{Name: m.Name, Run: func(p migrate.Progress) error { return m.Run(rc.Store, p) }})
	}
	return steps
}

// loadDisks finds the data disks, and gives each its own sync workers.
func (rc *opening) loadDisks(old bool) error {
	if err := rc.repair.LoadDisks(rc.dir, old); err != nil {
		return err
	}
	for range rc.dir.Disks.All()[1:] {
		rc.queue.addPool()
	}
	return nil
}

// startBackground also takes up what the last run had not reclaimed when it stopped.
func (rc *opening) startBackground() {
	for _, l := range rc.catalogue.sortedLogs() {
		if l.Start() > 0 {
			l.reclaim.Schedule()
		}
	}
	rc.purger.Start(rc.tender.Pending())
	rc.packer.Start()
	rc.tender.Start()
	if rc.dir.Disks.Several() && !rc.opt.Offline {
		rc.dir.Disks.Monitor()
		rc.mover.Start()
		rc.stopReadmitting = task.Background(context.Background(), func(ctx context.Context) {
			defer task.Recover(health.StopNode)
			rc.dir.Disks.Readmit(ctx, rc.loader)
		})
	}
}

// stamp commits a transaction of which the witness hears before anything else
// happens: so a Badger from before this opening is known as such, however soon
// the process is killed. A volume without room is no reason not to open.
func (rc *opening) stamp() error {
	if rc.repair != nil {
		return nil
	}
	if err := rc.queue.Do(&Write{}); err != nil && !errors.Is(err, ErrNoSpace) {
		return err
	}
	return nil
}

// abandon undoes an opening that was refused.
func (rc *opening) abandon() {
	rc.queue.committer.stop()
	if rc.kv.Opened() {
		rc.kv.Close()
	}
	rc.witness.Stop(false)
	rc.dir.CloseSegments()
	rc.dir.Disks.Close()
	rc.dir.Unlock()
}

// recover learns from Badger what is live, starts the committer, and replays
// the frames that Badger does not know yet.
func (rc *opening) recover(old bool, w durability.Checkpoint) (err error) {
	rc.queue.high.Store(w.High)
	rc.queue.highBefore = w.High
	rc.catalogue.ReserveBelow(w.NextGID)
	if err := rc.kv.LoadSequence(); err != nil {
		return err
	}
	if err := rc.loader.LoadLogs(); err != nil && !rc.repair.Accepts(err) {
		return err
	}
	if old {
		if err := rc.loader.Examine(w); err != nil && !rc.repair.Accepts(err) {
			return err
		}
	}
	if rc.repair == nil {
		if err := rc.dir.Disks.Verify(rc.loader); err != nil {
			return err
		}
	}
	// After the checks, so that a refused store stays with the release that wrote it. Before the
	// committer, which writes only the current format.
	rc.migrates = rc.repair == nil && (!rc.opt.KeepFormat || !migrate.CanPostpone(rc.dir, w.Clean))
	if rc.migrates {
		if err := migrate.Begin(rc.dir); err != nil {
			return err
		}
	}
	rc.openedAt = rc.kv.Sequence()
	rc.kv.RaiseSequence(w.Sequence)
	rc.queue.committer.start()
	if rc.repair != nil {
		return rc.repair.Run(rc.openedAt, w)
	}
	if err := recovery.Replay(rc.loader, rc.queue, w, rc.queue.indexTails); err != nil {
		return err
	}
	if err := rc.settleGenerations(); err != nil {
		return err
	}
	if !w.Clean { // the checkpoint lags behind the last appends before a crash
		for _, l := range rc.catalogue.sortedLogs() {
			rc.queue.high.Store(max(rc.queue.high.Load(), int64(l.Next())))
		}
	}
	if rc.doubts, err = recovery.SkipPossiblyLost(rc.catalogue.Indexes(), w); err != nil {
		return err
	}
	return rc.queue.FlushLazy() // what is marked stays so, whoever asks again
}

// settleGenerations brings rewritings to an end at start: the one that was not
// finished never was, and of one that was the losers are swept.
func (rc *opening) settleGenerations() error {
	for _, l := range rc.catalogue.sortedLogs() {
		if err := l.compaction.SettleRewrite(); err != nil {
			return fmt.Errorf("log %s: %w", l.index.Name, err)
		}
		if l.index.Generation() != nil {
			l.reclaim.Schedule()
		}
	}
	return nil
}
