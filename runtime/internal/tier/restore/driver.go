// Package restore brings a cluster, some of its topics or one partition back from the store.
//
// The controller's Driver runs one restore or take-over at a time. An attempt at a restore is a
// restorer, which takes its parts through the steps:
//
//	sourceFinder    source_finder.go  chooses the cluster in the store, and checks that it may be restored
//	scanner         scan.go           compares each partition with the store, and decides what becomes of it
//	topicRestorer   topics.go         deletes, creates and releases the topics
//	recordRestorer  records.go        has the leaders copy the records
//	itemRestorer    items.go          puts back the rest of the inventory
//	groupRestorer   groups.go         puts back the groups' offsets and the transactional ids
//
// The first two make the plan, and the others carry it out. Each node's Leader does the work on the
// partitions that it leads. docs/internals/recovery.md has the design.
package restore

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/guard"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
	"github.com/sluicehq/sluice/topologies"
)

// refusedPause is how long the controller leaves a restore alone that needs the operator.
const refusedPause = 30 * time.Second

// Env is what a restore needs of its node.
type Env struct {
	Cluster     *metadata.Cluster
	Guard       *guard.Guard
	Peers       *peer.Client
	Tier        *tierstore.Tier
	TierOptions tierstore.Options // from which Tier was made
	Catalogs    catalog.Store
	Disk        *persistence.Store
	Log         *slog.Logger
	Ends        logEnds
	Client      func() (*kgo.Client, error)
	Draining    func() bool
	// Backup and UploadBytes are as in tier.Options.
	Backup      bool
	UploadBytes int64
}

// logEnds is broker.LagReader.Ends.
type logEnds func(context.Context, []partition.ID) []record.Offset

// Driver runs the controller's restores and take-overs, in the goroutine of Drive.
type Driver struct {
	*Env
	commands *commandQueue
	progress progress
	// relayed is the controller's progress, while a command waits on this node.
	relayed atomic.Pointer[peer.RestoreProgress]
	retryAt time.Time // belongs to pass
}

// NewDriver returns a Driver that does nothing before Drive.
func NewDriver(e *Env) *Driver { return &Driver{Env: e, commands: newCommandQueue()} }

// Wake says that a command waits for Drive.
func (d *Driver) Wake() <-chan struct{} { return d.commands.wake }

// progress is how far the running command is. It is safe for concurrent use.
type progress struct {
	step        atomic.Pointer[string] // nil between commands
	done, total atomic.Int64
}

func (p *progress) current() peer.RestoreProgress {
	if step := p.step.Load(); step != nil {
		return peer.RestoreProgress{Step: *step, Done: p.done.Load(), Total: p.total.Load()}
	}
	return peer.RestoreProgress{}
}

// Describe adds the progress to status.
func (d *Driver) Describe(status *tierapi.TierStatus) {
	p := cmp.Or(d.relayed.Load(), new(d.progress.current()))
	status.RestoreStep, status.RestoreDone, status.RestoreTotal = p.Step, p.Done, p.Total
}

// show sets the progress to the start of a step with so many partitions.
func (p *progress) show(step string, total int) {
	p.done.Store(0)
	p.total.Store(int64(total))
	p.step.Store(&step)
}

// pass has the controller restore a cluster that is behind, and finish what was interrupted.
func (d *Driver) pass(ctx context.Context) {
	if v := d.Cluster.View(); !v.Behind() && v.Order == nil || !d.Cluster.IsController() || time.Now().Before(d.retryAt) {
		return
	}
	err := d.asController(ctx, func(ctx context.Context) error {
		_, err := d.attempt(ctx, tierapi.TierRestore{}, true)
		return err
	})
	d.retryAt = time.Now().Add(retry.PollMax)
	if err == nil || errors.Is(err, controller.ErrNotController) {
		return
	}
	if errors.Is(err, tierapi.ErrRefused) {
		d.retryAt = time.Now().Add(refusedPause)
	}
	v, _ := d.Cluster.FreshView(ctx)
	waits := guard.Fence(lineage.Restoring, "the cluster may be behind its tier, and cannot catch up: %s", topologies.Redact(err.Error()))
	if v.Order == nil && !errors.Is(err, tierapi.ErrRefused) || errors.Is(err, errNoCatalog) {
		waits.Why += ". If the tier is gone for good, run sluice cluster unfence --accept-loss"
	}
	if v.Fence() != waits {
		d.Log.Error("cannot restore from the tier; retrying", "err", err)
		if v.Behind() {
			_ = d.Cluster.Controller().SetFence(ctx, waits) // it only explains
		}
	}
}

// attempt fails with controller.ErrObjectChanged if it has to begin again.
func (d *Driver) attempt(ctx context.Context, q tierapi.TierRestore, automatic bool) (tierapi.TierRestored, error) {
	v, err := d.Cluster.FreshView(ctx)
	if err != nil || automatic && !v.Behind() && v.Order == nil {
		return tierapi.TierRestored{}, err
	}
	pl := &plan{order: order{TierRestore: q}, before: v, automatic: automatic, hasChosenGap: func() bool { return broker.HasChosenGap(d.Disk) }}
	if v.Order != nil {
		if !automatic && !slices.Equal(q.Topics, v.Order.Topics) {
			return tierapi.TierRestored{}, tierapi.Refusal("another restore is not complete; repeat it first, with --topics=%s", strings.Join(v.Order.Topics, ","))
		}
		pl.order = order(*v.Order)
		pl.DryRun, pl.AcceptLoss = q.DryRun, q.AcceptLoss || pl.AcceptLoss
		pl.ReplaceExisting = pl.ReplaceExisting || q.ReplaceExisting
	}
	r := newRestorer(d.Env, pl, &d.progress)
	if err = r.run(ctx); err == nil && q.OffsetGap != nil {
		r.noteNarrowerGap(*q.OffsetGap)
	}
	return pl.report, err
}

// Drive runs the next command, or else what the cluster needs unasked. Nothing else runs a restore or a take-over.
func (d *Driver) Drive(ctx context.Context) {
	defer d.progress.step.Store(nil)
	select {
	case c := <-d.commands.waiting:
		result := peer.Outcome{Done: true, Failure: &peer.CommandError{Text: "the controller has failed; see its log"}} // after a panic
		defer func() { d.commands.end(c, result) }()
		result = d.execute(ctx, c.Command)
	default:
		d.pass(ctx)
	}
}

func (d *Driver) execute(ctx context.Context, c peer.Command) (result peer.Outcome) {
	err := d.asController(ctx, func(ctx context.Context) (err error) {
		if c.TakeOver != nil {
			result.TakenOver, err = takeOver{d.Env, &d.progress}.run(ctx, *c.TakeOver)
		} else if c.Restore != nil {
			result.Restored, err = d.attempt(ctx, *c.Restore, false)
		}
		return err
	})
	result.Done = !errors.Is(err, controller.ErrNotController)
	if err != nil {
		result.Failure = &peer.CommandError{Text: err.Error(), Refused: errors.Is(err, tierapi.ErrRefused) || errors.Is(err, encryption.ErrKey)}
	}
	return result
}

// asController runs work, and again if the metadata has changed under it. Once the node is no longer
// the controller, it cancels work and fails with controller.ErrNotController.
func (d *Driver) asController(ctx context.Context, work func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	var watch task.Group
	defer watch.Wait()
	defer cancel()
	watch.Start(func() {
		for backoff.Sleep(ctx, retry.PollMin) {
			if !d.Cluster.IsController() {
				cancel()
			}
		}
	})
	err := controller.ErrObjectChanged
	for attempt := 0; d.confirmController(ctx) == nil; attempt++ {
		if !errors.Is(err, controller.ErrObjectChanged) {
			return err
		}
		if attempt > 0 && !backoff.Sleep(ctx, commandPoll) {
			break
		}
		if err = work(ctx); err == nil {
			return nil
		}
	}
	return controller.ErrNotController
}

// confirmController asks the quorum: a node that was paused or cut off does not know of its successor.
func (e *Env) confirmController(ctx context.Context) error {
	if _, err := e.Cluster.FreshView(ctx); err != nil || ctx.Err() != nil || !e.Cluster.IsController() || e.Draining() {
		return controller.ErrNotController
	}
	return nil
}
