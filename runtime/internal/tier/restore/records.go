package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
)

// recordRestorer has the leaders do the plan's refills, and notes in its rows how far they have got.
// It copies no record itself.
type recordRestorer struct {
	plan     *plan
	progress *progress
	peers    *peer.Client
	topics   *topicRestorer
}

// protectTrimmed comes before the steps that would delete those records.
func (r *recordRestorer) protectTrimmed(ctx context.Context) error {
	var uploads []*partitionPlan
	for _, t := range r.plan.topics {
		var err error
		if _, exists := r.plan.before.TopicByID(t.ID); exists && r.plan.Retention[t.ID] != nil { // the source's default may be the lower one
			err = r.topics.setConfigs(ctx, t.Name, r.plan.Retention[t.ID], false)
		}
		if err == nil && slices.ContainsFunc(t.partitions, t.stages) {
			err = r.topics.mark(ctx, t.ID, false)
		}
		if err != nil {
			return fmt.Errorf("topic %s: %w", t.Name, err)
		}
		for _, p := range t.partitions {
			if t.stages(p) { // beyond trimmed.End, there may be markers
				job := peer.Refill{Place: p.Place, Stage: true, Start: p.trimmed.First, End: min(p.start(), p.local.End)}
				uploads = append(uploads, &partitionPlan{Place: p.Place, row: p.row, refill: &job})
			}
		}
	}
	return r.runRefills(ctx, "saving the trimmed records", uploads)
}

func (r *recordRestorer) refillTopics(ctx context.Context) error {
	return r.runRefills(ctx, "copying the records", r.plan.partitions())
}

// runRefills asks the leaders until each has done its refill.
func (r *recordRestorer) runRefills(ctx context.Context, step string, partitions []*partitionPlan) error {
	waiting, ends := map[peer.Place]*partitionPlan{}, map[peer.Place]record.Offset{}
	for _, p := range partitions {
		if p.refill != nil {
			waiting[p.Place] = p
		}
	}
	r.progress.show(step, len(waiting))
	for movedAt := time.Now(); len(waiting) > 0; {
		q := peer.Request{CatchUp: true, Sources: catalog.IDsOf(r.plan.source.Incarnations)}
		var failure error
		entries := 0
		for _, p := range waiting {
			if entries += len(p.refill.Entries()); len(q.Refills) == refillsMax || entries > catalog.SavedEntriesMax && len(q.Refills) > 0 {
				break
			}
			q.Refills = append(q.Refills, *p.refill)
			failure = fmt.Errorf("%s-%d has no leader; see sluice cluster health", p.row.Topic, p.Index)
		}
		reports, _ := r.peers.AskAll(ctx, peer.WorkTimeout, q)
		for _, node := range reports {
			for _, result := range node.Refilled {
				p := waiting[result.Place]
				if p == nil {
					continue
				}
				if result.End > ends[p.Place] || result.Failure == "" {
					ends[p.Place], movedAt = result.End, time.Now()
				}
				p.row.Problem, p.row.Next = result.AddTo(p.row.Problem), int64(result.End)
				if result.Problem != "" { // the next turn does not know of it
					p.refill.SavedState = partition.SavedState{}
				}
				if result.Failure != "" {
					failure = fmt.Errorf("%s-%d: %s", p.row.Topic, p.Index, result.Failure)
					continue
				}
				delete(waiting, p.Place)
				r.progress.done.Add(1)
			}
		}
		if stalled := time.Since(movedAt); stalled > stallMax || !backoff.Sleep(ctx, max(stalled/8, retry.PollMin)) {
			return cmp.Or(ctx.Err(), failure)
		}
	}
	return nil
}
