package copyback

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
)

// State is what the continuous copy shares with rollbacks and the status, on the coordinator.
type State struct {
	// stepping is held during a step of the continuous copy, which chooses its topics under it.
	stepping sync.Mutex

	mu        sync.Mutex
	interrupt func() // ends the last step, and waits for that; nil before the first
	committed map[groupPartition]int64
	last      backReport
}

type groupPartition struct {
	group   string
	id      partition.ID
	created int64 // tells the copies of a topic apart
}

// backReport is the outcome of the last step. It does not change.
type backReport struct {
	finding.Findings
	partitions map[partition.ID]Progress
	synced     time.Time // when all group offsets were last copied
}

// beginStep waits for the previous step, which may be that of an earlier version of the link.
func (b *State) beginStep(ctx context.Context) (step context.Context, end func()) {
	b.stepping.Lock()
	step, cancel := context.WithCancel(ctx)
	b.mu.Lock()
	defer b.mu.Unlock()
	ended := make(chan struct{})
	b.interrupt = func() {
		cancel()
		<-ended
	}
	return step, func() {
		cancel()
		close(ended)
		b.stepping.Unlock()
	}
}

// interruptStep returns once the continuous copy has let go of topics that are frozen now. Otherwise it
// could overwrite the last group offsets with older ones.
func (b *State) interruptStep() {
	b.mu.Lock()
	interrupt := b.interrupt
	b.mu.Unlock()
	if interrupt != nil {
		interrupt()
	}
}

func (b *State) reset() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.last, b.committed = backReport{}, nil
}

func (b *State) publish(r backReport) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.last = r
}

// Report returns the outcome of the last step.
func (b *State) Report() backReport {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.last
}

// noteCommit remembers the last offset at the source that came from here, which may be noOffset.
func (b *State) noteCommit(at groupPartition, offset int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.committed == nil {
		b.committed = map[groupPartition]int64{}
	}
	b.committed[at] = offset
}

func (b *State) lastCommit(at groupPartition) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	if last, ok := b.committed[at]; ok {
		return last
	}
	return noOffset
}

// forgetCommits drops those of mirrors that groups no longer have.
func (b *State) forgetCommits(mirrors []mirror.Topic, groups map[string]*cluster.Group) {
	named := mirror.NamedIn(mirrors)
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.committed, func(at groupPartition, _ int64) bool { return named(at.id.Topic) && !groups[at.group].Has(at.id) })
}

// AddTo completes a status whose partitions have their ends.
func (r backReport) AddTo(status *linkapi.LinkStatus, found *finding.Findings, v *mirror.View) {
	found.AddNotes(r.Findings)
	for _, p := range r.Problems {
		if p.Topic == "" || v.Mirrors[p.Topic].State == linkapi.Promoted {
			found.Problems = append(found.Problems, p)
		}
	}
	var lags []int64
	for i, p := range status.Partitions {
		if !v.Mirrors[p.Topic].CopiesBack() {
			continue
		}
		lag := int64(-1)
		if copied := r.partitions[partition.ID{Topic: p.Topic, Index: p.Partition}]; copied.Known && p.End >= 0 {
			lag = max(p.End-copied.Local, 0)
		}
		status.Partitions[i].CopyBackLag = &lag
		lags = append(lags, lag)
	}
	if len(lags) == 0 {
		return
	}
	var sum int64
	for _, lag := range lags {
		sum += lag
	}
	if slices.Contains(lags, -1) {
		sum = -1
	}
	status.CopyBackLag, status.CopyBackSynced = &sum, r.synced
}

// Lag is that of all partitions when they were last seen.
func (r backReport) Lag() (sum int64) {
	for _, p := range r.partitions {
		sum += p.End - p.Local
	}
	return sum
}
