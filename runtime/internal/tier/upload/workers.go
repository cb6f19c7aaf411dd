package upload

import (
	"time"

	"golang.org/x/sync/semaphore"
)

// A job has one worker of each kind, which runs one step at a time. Each kind has its own slots in
// the node, so none waits for the slots of another.
const (
	uploadWorker = iota
	openWorker
	upkeepWorker
	sweepWorker
	mergeWorker
	workerCount
)

const (
	// parallelOpens is high, as a restore point waits for the backups of all partitions.
	parallelOpens  = 32
	parallelUpkeep = 8
	// parallelSweeps is low, as each holds the listing of a partition in memory.
	parallelSweeps = 4
	// parallelMerges is low, as each holds its sources and its result in memory.
	parallelMerges = 2
)

type worker struct {
	slots *semaphore.Weighted
	next  func(*schedule, situation, time.Time) action
	// maintains says that its steps hold job.maintenance.
	maintains bool
}

func newWorkers() [workerCount]worker {
	return [...]worker{
		uploadWorker: {slots: semaphore.NewWeighted(parallelPartitions), next: (*schedule).upload},
		openWorker:   {slots: semaphore.NewWeighted(parallelOpens), next: (*schedule).open},
		upkeepWorker: {slots: semaphore.NewWeighted(parallelUpkeep), next: (*schedule).upkeep, maintains: true},
		sweepWorker:  {slots: semaphore.NewWeighted(parallelSweeps), next: (*schedule).sweep, maintains: true},
		mergeWorker:  {slots: semaphore.NewWeighted(parallelMerges), next: (*schedule).merge, maintains: true},
	}
}

// poll starts the workers for which a step is due, and reports whether there is an upload now or soon.
func (j *job) poll() (busy bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	is, now := j.situation(), time.Now()
	for i, w := range j.env.workers {
		if !j.running[i].Load() && w.next(&j.schedule, is, now) != noAction {
			j.running[i].Store(true)
			j.env.run.Start(func() { j.work(i) })
		}
	}
	j.forgetObsoleteFailures(is)
	return j.running[uploadWorker].Load() || is.tier.records || is.backup.records || is.backupUnopened
}

// forgetObsoleteFailures clears those of steps that are no longer needed, which no retry would.
func (j *job) forgetObsoleteFailures(is situation) {
	if !is.ready() {
		return
	}
	if j.upkeep.Err() != nil && is.mayUpkeep && !j.running[upkeepWorker].Load() {
		j.upkeep.Reset()
	}
	needsSweep := is.tier.mayMaintain && !j.schedule.tier.sweepAt.IsZero() || is.backup.mayMaintain
	if j.sweeps.Err() != nil && !needsSweep {
		j.sweeps.Reset()
	}
	if j.merges.Err() != nil && j.log.Head().Empty() {
		j.merges.Reset()
	}
	if j.backups.Err() != nil && !is.backup.records && !is.backupUnopened {
		j.backups.Reset()
	}
}

// work runs the steps of a worker until none is due.
func (j *job) work(index int) {
	defer j.running[index].Store(false)
	for j.env.run.Proceed() && j.step(j.env.workers[index]) {
		j.poll() // the step may have made one due for another worker
	}
}

// step waits for a slot, and reports whether a step was still due then.
func (j *job) step(w worker) bool {
	if w.slots.Acquire(j.ctx, 1) != nil {
		return false
	}
	defer w.slots.Release(1)
	if w.maintains {
		j.maintenance.Lock()
		defer j.maintenance.Unlock()
	}
	var step action
	j.update(func() { step = w.next(&j.schedule, j.situation(), time.Now()) })
	j.perform(step)
	return step != noAction && j.ctx.Err() == nil
}

func (j *job) idle() bool {
	j.mu.Lock() // or one worker could start another meanwhile
	defer j.mu.Unlock()
	for i := range j.running {
		if j.running[i].Load() {
			return false
		}
	}
	return true
}
