package tiering

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/service"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// parallelPartitions is how many partitions of a node upload at once.
	parallelPartitions = 16
	minObjectBytes     = 1 << 20
	// copyLagCheck is how often a partition that remote.copy.lag.* holds back is looked at.
	copyLagCheck = 2 * time.Second
	// The more partitions a node has, the less often it looks at those that had no work.
	scanPausePerPartition, scanPauseMax = 500 * time.Microsecond, 5 * time.Second
)

// lateWrites is how long after a failure, an election or a deletion a request may still reach the store.
var lateWrites = period.Wait(time.Minute, 15*time.Second)

// uploader finds the partitions that have work in the store. Finding none costs no request, and wakes no Raft group.
type uploader struct {
	*env
	run      *service.Run
	lanes    [laneCount]lane
	memory   *semaphore.Weighted
	halted   atomic.Bool // the node stops, and uploads the rest by itself
	diskFull atomic.Bool
	// demanded asks for a scan now, and wake for a pass.
	demanded atomic.Bool
	wake     chan struct{}
	// busy are the jobs that had work at the last scan. These two belong to pass.
	busy   []*job
	scanAt time.Time
	// deletions belongs to deletedPass.
	deletions retry

	mu   sync.Mutex
	jobs map[partition.Ref]*job
}

func newUploader(e *env, run *service.Run) *uploader {
	u := &uploader{env: e, run: run, wake: make(chan struct{}, 1), lanes: newLanes(), memory: semaphore.NewWeighted(e.UploadBytes), jobs: map[partition.Ref]*job{}}
	u.deletions.work = run.Work("uploading deleted topics")
	return u
}

func (u *uploader) pass() {
	if !u.view().Enabled(controller.FeatureTiering) {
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
func (u *uploader) scan() {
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
	backup := u.view().BackedUp()
	u.Broker().Catalog.Partitions(func(ref partition.Ref) {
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
func (u *uploader) jobOf(ref partition.Ref) *job {
	j := u.jobs[ref]
	if j == nil {
		j = newJob(u, ref)
		u.jobs[ref] = j
	}
	return j
}

// describe adds to s; of many partitions with a problem, it names one.
func (u *uploader) describe(s *TierStatus) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.deletions.err() != nil {
		s.Failing++
	}
	var missing, offline int
	var loss, waiting, lagging string
	var lag time.Duration
	for ref, j := range u.jobs {
		if age := j.lag(); age > lag {
			lag, lagging = age, ref.ID().String()
		}
		if cmp.Or(j.uploads.err(), j.upkeep.err(), j.sweeps.err(), j.merges.err(), j.backups.err()) != nil {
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
		s.warn("%s has lost its log, and is offline until it is refilled from the tier (partitions: %d)", waiting, offline)
	}
	if missing > 0 {
		s.Unreadable = true
		s.warn("the tier has lost records (partitions: %d); %s (docs/kafka/tiered-storage.md#when-the-store-fails)", missing, loss)
	}
}

// demand passes the demands for partitions that this node leads to their jobs.
func (u *uploader) demand(list []demand) {
	for _, d := range list {
		if ref, ok := u.leading(d.place); ok {
			u.mu.Lock()
			u.jobOf(ref).demand(d)
			u.mu.Unlock()
			u.demanded.Store(true)
		}
	}
	task.Notify(u.wake)
}

// reports describes the partitions that this node leads.
func (u *uploader) reports(final bool) (list []leaderReport) {
	u.mu.Lock()
	defer u.mu.Unlock()
	v := u.view()
	u.Broker().Catalog.Partitions(func(ref partition.Ref) {
		if !ref.Leading() || ref.Tier().Lost() || controller.InternalTopic(ref.ID().Topic) {
			return
		}
		r := leaderReport{place: place{ref.TopicID(), ref.ID().Index}, Epoch: ref.LeaderEpoch(), Start: ref.LogStart(), Stable: ref.LastStable(), End: ref.HighWatermark()}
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
