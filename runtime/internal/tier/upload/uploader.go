// Package upload keeps the store up to date with the partitions that a node leads: their tiers and
// their backups. It uploads, trims, sweeps and merges, with a job for each partition.
package upload

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/guard"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/restore"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

const (
	// parallelPartitions is how many partitions of a node upload at once.
	parallelPartitions = 16
	// copyLagCheck is how often a partition that remote.copy.lag.* holds back is looked at.
	copyLagCheck = 2 * time.Second
	// The more partitions a node has, the less often it looks at those that had no work.
	scanPausePerPartition, scanPauseMax = 500 * time.Microsecond, 5 * time.Second
)

// Env is what an Uploader needs of its node.
type Env struct {
	Cluster     *metadata.Cluster
	Guard       *guard.Guard
	Peers       *peer.Client
	Tier        *tierstore.Tier
	Catalogs    catalog.Store
	Disk        *persistence.Store
	Log         *slog.Logger
	DeletedLogs func() *broker.DeletedLogs
	// Restore refills the partitions that have lost their logs.
	Restore restore.Leader
	// Interval and UploadBytes are as in tier.Options.
	Interval    time.Duration
	UploadBytes int64
}

// jobEnv is what the jobs of a node share.
type jobEnv struct {
	*Env
	run      *supervise.Run
	workers  [workerCount]worker
	memory   *semaphore.Weighted
	halted   atomic.Bool // the node stops, and uploads the rest by itself
	diskFull atomic.Bool
}

// Uploader finds the partitions that have work in the store. Finding none costs no request, and wakes no Raft group.
type Uploader struct {
	*jobEnv
	// demanded asks for a scan now, and Wake for a Pass.
	demanded atomic.Bool
	Wake     chan struct{}
	// busy are the jobs that had work at the last scan. These two belong to Pass.
	busy   []*job
	scanAt time.Time
	// deletions belongs to DeletedPass, and flushes to FlushPass.
	deletions, flushes retry.Step

	mu   sync.Mutex
	jobs map[partition.Ref]*job
}

// New returns an Uploader for one run of the tier's actor.
func New(e *Env, run *supervise.Run) *Uploader {
	shared := &jobEnv{Env: e, run: run, workers: newWorkers(), memory: semaphore.NewWeighted(e.UploadBytes)}
	u := &Uploader{jobEnv: shared, Wake: make(chan struct{}, 1), jobs: map[partition.Ref]*job{}}
	u.deletions.Work = run.Work("uploading deleted topics")
	u.flushes.Work = run.Work("deleting unused objects")
	return u
}

// Pass starts the steps that are due.
func (u *Uploader) Pass(context.Context) {
	if !u.Cluster.View().Uses(controller.Tiering) {
		return
	}
	u.diskFull.Store(u.Disk.Writable() != nil)
	if u.demanded.Swap(false) || !time.Now().Before(u.scanAt) {
		u.scan()
		return
	}
	for _, j := range u.busy {
		if j.current() {
			j.poll()
		}
	}
}

// scan looks at every partition.
func (u *Uploader) scan() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for ref, j := range u.jobs {
		if !j.current() && j.idle() { // a partition never has two writers
			j.resetFailures()
			delete(u.jobs, ref)
		}
	}
	u.busy = nil
	var pause time.Duration
	backup := u.Cluster.View().BackedUp()
	u.Cluster.Replicas().Partitions(func(ref partition.Ref) {
		pause += scanPausePerPartition
		stored := ref.Tier().Enabled() || ref.Tier().Lost() || ref.Tier().Head().Lineage != 0 || backup && !controller.InternalTopic(ref.ID().Topic)
		if !ref.Leading() || !stored {
			return
		}
		if j := u.jobOf(ref); j.poll() {
			u.busy = append(u.busy, j)
		}
	})
	u.scanAt = time.Now().Add(min(pause, scanPauseMax))
}

// jobOf is called with mu held.
func (u *Uploader) jobOf(ref partition.Ref) *job {
	j := u.jobs[ref]
	if j == nil {
		j = newJob(u.jobEnv, ref)
		u.jobs[ref] = j
	}
	return j
}

// Describe adds to s; of many partitions with a problem, it names one.
func (u *Uploader) Describe(s *tierapi.TierStatus) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, step := range []*retry.Step{&u.deletions, &u.flushes} {
		if step.Err() != nil {
			s.Failing++
		}
	}
	var missing, offline int
	var loss, waiting, lagging string
	var lag time.Duration
	for ref, j := range u.jobs {
		if age := j.lag(); age > lag {
			lag, lagging = age, ref.ID().String()
		}
		if cmp.Or(j.uploads.Err(), j.upkeep.Err(), j.sweeps.Err(), j.merges.Err(), j.backups.Err()) != nil {
			s.Failing++
		}
		if j.log.Lost() {
			offline, waiting = offline+1, max(waiting, ref.ID().String())
		}
		if text := j.missing.Load(); text != nil {
			missing, loss = missing+1, max(loss, ref.ID().String()+": "+*text)
		}
	}
	describeLag(s, lagging, lag, u.Interval)
	u.describeMergeDamage(s)
	if offline > 0 {
		s.Unreadable = true
		tierapi.Warn(s, "%s has lost its log, and is offline until it is refilled from the tier (partitions: %d)", waiting, offline)
	}
	if missing > 0 {
		s.Unreadable = true
		tierapi.Warn(s, "the tier has lost records (partitions: %d); %s (docs/kafka/tiered-storage.md#when-the-tier-fails)", missing, loss)
	}
}

// Demand passes the demands for partitions that this node leads to their jobs.
func (u *Uploader) Demand(list []peer.Demand) {
	for _, d := range list {
		if ref, ok := u.Cluster.Leading(d.Topic, d.Index); ok {
			u.mu.Lock()
			u.jobOf(ref).demand(d)
			u.mu.Unlock()
			u.demanded.Store(true)
		}
	}
	task.Notify(u.Wake)
}

// Reports describes the partitions that this node leads.
func (u *Uploader) Reports(final bool) (list []peer.LeaderReport) {
	u.mu.Lock()
	defer u.mu.Unlock()
	v := u.Cluster.View()
	u.Cluster.Replicas().Partitions(func(ref partition.Ref) {
		if !ref.Leading() || ref.Tier().Lost() || controller.InternalTopic(ref.ID().Topic) {
			return
		}
		r := peer.LeaderReport{Place: peer.Place{Topic: ref.TopicID(), Index: ref.ID().Index}, Epoch: ref.LeaderEpoch(), Start: ref.LogStart(), Stable: ref.LastStable(), End: ref.HighWatermark()}
		way := routeOf(ref, v.BackedUp())
		r.Peak = ref.Peak()
		r.Backup, r.Exempt = way.backup, way.exempt(final)
		if ref.Tier().Enabled() {
			r.Stored = ref.Tier().Next()
		}
		if j := u.jobs[ref]; j != nil && j.epoch == r.Epoch {
			j.report(v, &r)
		}
		// A restore must not report the gap of an earlier one as lost.
		if from := max(r.Stored, ref.LocalStart()); len(ref.Gaps(from, time.Time{})) > 0 {
			for _, g := range ref.GapsWithLastMarkers(from, time.Time{}) {
				if g.From < int64(r.End) && int64(r.End) <= g.To {
					r.Gap = r.End - record.Offset(g.From)
				}
			}
		}
		list = append(list, r)
	})
	return list
}

// deleteDelayMax is how long a queued delete waits for others to share its request.
const deleteDelayMax = 5 * time.Second

// FlushPass empties the node's delete queue. A stop does not wait for it: the next leaders sweep.
func (u *Uploader) FlushPass(ctx context.Context) {
	v := u.Cluster.View()
	if !u.Guard.Writable(v) || !u.Guard.Verified(v) {
		u.flushes.Reset()
		return
	}
	waiting := u.flushes.Err() != nil || u.Tier.DeletesDue(min(u.Interval/2, deleteDelayMax))
	if waiting && u.flushes.Due() {
		u.flushes.Note(ctx, u.Tier.FlushDeletes(ctx), u.Log, "delete unused objects")
	}
}
