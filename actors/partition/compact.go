package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/topic/logcleaner"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// defaultCleaners serves the partitions of a process that were started without Env.Cleaners.
var defaultCleaners = logcleaner.NewPool(func(string) string { return "" }, nil)

func (p *part) cleaners() *logcleaner.Pool { return cmp.Or(p.Cleaners, defaultCleaners) }

func (c *Config) compaction() partitionlog.Compaction {
	return partitionlog.Compaction{
		DirtyRatio: c.MinCleanableRatio, MinLag: c.MinCompactionLag, MaxLag: c.MaxCompactionLag,
		DeleteRetention: c.DeleteRetention, SegmentBytes: c.SegmentBytes, SegmentAge: c.SegmentAge,
	}
}

// compact has the log compacted when enough of it is new. Each replica does that
// for itself: offsets and what is left are the same. The work is done in
// goroutines, one pass at a time; the actor takes note in between.
func (a *Actor) compact() {
	if a.compacting {
		return
	}
	compacting := a.health.Load().compaction
	if !a.config.Load().Compact || a.core.view.Unclean || a.tier.Refilling() {
		compacting.Done()
		return
	}
	a.compacting = true
	p, ref, stable := a.part, Ref{a.part}, a.core.view.Stable
	planner, ctx, keepDeletesFrom := a, a.passContext(), a.core.cleanableTo()+1
	p.inBackground(func() {
		pass, err := p.preparePass(ctx, compacting, stable, keepDeletesFrom)
		ref.call(call{
			do: func(a *Actor) {
				if a != planner { // the restart may have replaced the log
					p.inBackground(func() { p.dropPass(pass) })
					return
				}
				a.prepared(ctx, pass, err)
			},
			fail: func(error) { p.dropPass(pass) },
		})
	})
}

// preparePass rewrites the log beside the one that counts; nil: it is not worth
// it yet. Whoever gets a pass holds its slot until it ends.
func (p *part) preparePass(ctx context.Context, compacting *supervise.Work, stable record.Offset, keepDeletesFrom uint64) (pass *partitionlog.Pass, err error) {
	config := p.config.Load()
	if !config.Compact || p.copiedHold(config, p.clock.Wall()).DelaysCompaction() {
		return nil, nil
	}
	c := config.compaction()
	c.Store, c.KeepDeletesFrom = p.Store, keepDeletesFrom
	log, index := p.log.Load(), p.index.Load()
	backlog := p.backlog.Load()
	if backlog == nil {
		stored, err := partitionlog.LoadBacklog(log)
		if err != nil {
			return nil, err
		}
		backlog = &stored
		p.backlog.Store(backlog)
	}
	plan := func() (partitionlog.Range, bool, error) {
		return c.PlanWith(*backlog, log, index, log.Rewritten(), stable, log.Next(), p.clock.Wall().UnixMilli())
	}
	r, ok, err := plan()
	if err != nil || !ok {
		return nil, err
	}
	if err := p.keepUnread(ctx, &c, log); err != nil {
		return nil, err
	}
	if r, ok, err = plan(); err != nil || !ok {
		return nil, err
	}
	deadline, err := c.Deadline(log, index, r)
	if err != nil {
		return nil, err
	}
	if c.Slot, err = p.awaitSlot(ctx, log, compacting, deadline); err != nil {
		return nil, err
	}
	compacting.Begin() // not before: waiting for other partitions is no stall
	defer func() {
		if pass == nil {
			c.Slot.Release()
		}
	}()
	if r, ok, err = plan(); err != nil || !ok {
		return nil, err
	}
	aborted := p.producers.Aborted(r.From, r.To)
	c.Cuts = new(p.hiddenRanges())
	aborted = c.Cuts.Abort(aborted, r.From, r.To)
	began := time.Now()
	pass, err = c.Prepare(partitionlog.WithProgress(ctx, compacting.Progress), log, r, p.producers.Producer, aborted, p.clock.Wall().UnixMilli())
	if noSpace, ok := errors.AsType[*partitionlog.SpaceError](err); ok {
		p.backoff.Store(newSpaceBackoff(config, noSpace.CopyBytes, began, time.Now()))
	}
	if err == nil && pass.LastCleaned > 0 && p.readTo(ctx, 0) < pass.CleanedEnd { // a channel has begun meanwhile
		return nil, pass.Cancel()
	}
	return pass, err
}

// awaitSlot queues a pass that is due, unless it is known not to fit or could not take effect.
func (p *part) awaitSlot(ctx context.Context, log *persistence.Log, compacting *supervise.Work, deadline time.Time) (*logcleaner.Slot, error) {
	if b := p.backoff.Load(); b != nil {
		noSpace := log.Scratch().Fits(b.copyBytes)
		if err := b.check(p.config.Load(), noSpace, time.Now()); err != nil {
			return nil, err
		}
		if p.backoff.Store(nil); noSpace == nil {
			compacting.Done() // health need not wait for the end of a long pass
		}
	}
	if err := p.syncConfig(ctx); err != nil {
		p.unconfirmed.Store(true)
		return nil, err
	}
	if p.unconfirmed.Swap(false) {
		compacting.Done() // the controller is back, and the queue may be long
	}
	return p.cleaners().AcquireBy(ctx, deadline)
}

// prepared goes on with a pass. The state forgets the transactions whose
// markers it removes, on disk too, before the markers are gone: a reader that
// was told of one would wait for its marker, and skip what follows.
func (a *Actor) prepared(ctx context.Context, pass *partitionlog.Pass, err error) {
	if pass == nil {
		a.endPass(err)
		return
	}
	if pass.SpillErr != nil {
		a.Log.Warn("compaction cannot spill key hashes to disk, and needs several passes", "partition", a.ID.String(), "err", pass.SpillErr)
	}
	if u := pass.Unreadable; u.Batches > 0 {
		a.Log.Warn("compaction skips corrupt batches and keeps them unchanged", "partition", a.ID.String(), "batches", u.Batches, "err", u.First)
	}
	a.pass = pass                                                    // should this life of the actor end meanwhile
	if pass.LastCleaned > a.core.cleanableTo() || ctx.Err() != nil { // a copy has begun meanwhile, or the configs have changed
		a.abandonPass()
		a.endPass(nil)
		return
	}
	stored := func(_ *core, err error) {
		switch {
		case a.pass != pass: // it was aborted meanwhile
		case err != nil:
			a.abandonPass()
			a.endPass(err)
		default:
			a.pass = nil
			a.finishPass(ctx, pass)
		}
	}
	a.core.storeCleaned(pass, func(c *core, err error) {
		if err != nil || a.pass != pass || len(pass.Gone) == 0 {
			stored(c, err)
			return
		}
		a.producers.DropAborted(pass.Gone)
		c.keepThen(stored)
	})
}

// finishPass makes the rewritten log the one that counts, if the configs are still the same.
func (a *Actor) finishPass(ctx context.Context, pass *partitionlog.Pass) {
	p, ref, planner := a.part, Ref{a.part}, a
	report := func(err error) {
		ref.call(call{fail: func(error) {}, do: func(a *Actor) {
			if a == planner { // else another pass may be under way
				a.endPass(err)
			}
			if err == nil {
				a.compacted(pass)
			}
		}})
	}
	p.inBackground(func() {
		if err := p.syncConfig(ctx); err != nil {
			p.unconfirmed.Store(true)
			p.dropPass(pass)
			report(err)
			return
		}
		defer pass.Slot.Release()
		err := pass.Finish()
		p.backlog.Store(nil)
		if err == nil {
			err = p.index.Load().Recount(p.log.Load(), pass.From, pass.To)
		}
		report(err)
	})
}

func (a *Actor) compacted(pass *partitionlog.Pass) {
	a.cleaners().Count(nil)
	a.core.keepThen(func(*core, error) {}) // the index has other sizes now
	a.Log.Debug("compacted", "partition", a.ID.String(), "from", int64(pass.From), "to", int64(pass.To), "before", pass.Before, "after", pass.After)
}

func (a *Actor) endPass(err error) {
	a.compacting = false
	if unlessOvertaken(err) != nil && !errors.Is(err, errPostponed) {
		a.Log.Warn("compaction", "partition", a.ID.String(), "err", err)
		a.cleaners().Count(err)
	}
	a.health.Load().compaction.Attempted(unlessOvertaken(err))
}

// dropPass gives a pass up.
func (p *part) dropPass(pass *partitionlog.Pass) {
	if pass == nil {
		return
	}
	defer pass.Slot.Release()
	if err := pass.Cancel(); err != nil {
		p.Log.Warn("compaction aborted", "partition", p.ID.String(), "err", fmt.Errorf("cancel: %w", err))
	}
}

// abandonPass gives up what this or an earlier life of the actor was about to finish.
func (a *Actor) abandonPass() {
	if pass := a.pass; pass != nil {
		a.pass = nil
		a.inBackground(func() { a.dropPass(pass) })
	}
}

// errPostponed marks a pass that was not attempted.
var errPostponed = errors.New("postponed")

// spaceBackoff postpones a compaction whose copy did not fit, until it does. New records may make
// the copy smaller, which only reading the partition can tell, so the backoff also expires.
type spaceBackoff struct {
	config    *Config
	copyBytes int64
	until     time.Time
}

// spaceBackoffFactor times the duration of an attempt passes before the next.
const spaceBackoffFactor = 10

func newSpaceBackoff(c *Config, copyBytes int64, began, now time.Time) *spaceBackoff {
	wait := max(period.Wait(30*time.Second, 3*time.Second), spaceBackoffFactor*now.Sub(began))
	return &spaceBackoff{c, copyBytes, now.Add(wait)}
}

// check returns errPostponed while the backoff holds. noSpace is why the copy does not fit now, or nil.
func (b *spaceBackoff) check(c *Config, noSpace error, now time.Time) error {
	if noSpace == nil || !now.Before(b.until) || !b.config.compactsLike(c) {
		return nil
	}
	return fmt.Errorf("%w: %w", errPostponed, noSpace)
}

// Deletions are planned outside of the actor, by configs that may change meanwhile or be stale
// already. So each asks the cluster just before it takes effect, and is dropped if they differ.

// errReconfigured ends work that was planned with other configs. The next check plans it again.
var errReconfigured = errors.New("the topic's configs have changed")

// syncConfig returns when Configure was called for all changes made before the call.
func (p *part) syncConfig(ctx context.Context) (err error) {
	if p.SyncConfig != nil {
		err = p.SyncConfig(ctx)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// compactsLike reports whether a pass that was planned with c is right for other too.
func (c *Config) compactsLike(other *Config) bool {
	return c.Compact == other.Compact && c.compaction() == other.compaction() && reflect.DeepEqual(c.Cuts, other.Cuts)
}

// passContext returns the context of a new pass. Configure cancels it, so read the configs afterwards.
func (p *part) passContext() context.Context {
	ctx, cancel := context.WithCancelCause(p.life)
	p.interruptPass()
	p.cancelPass.Store(&cancel)
	return ctx
}

// interruptPass ends the pass that waits or runs, if any.
func (p *part) interruptPass() {
	if cancel := p.cancelPass.Load(); cancel != nil {
		(*cancel)(errReconfigured)
	}
}

// WatchConfig returns a function that reports whether the replica's configs of now are still the topic's.
func (l TierLog) WatchConfig() (unchanged func(context.Context) (bool, error)) {
	p := l.ref.p
	planned := p.config.Load()
	return func(ctx context.Context) (bool, error) {
		err := p.syncConfig(ctx)
		return err == nil && p.config.Load() == planned, err
	}
}
