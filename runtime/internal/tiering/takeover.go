package tiering

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/internal/tiered"
)

// TierTakeOver lets a restored cluster delete the files that it has inherited.
type TierTakeOver struct {
	// Confirm makes the change; without it the answer only says what it would do.
	Confirm bool `json:"confirm,omitempty"`
}

// TierTakenOver answers TierTakeOver.
type TierTakenOver struct {
	Sources []string `json:"sources"` // directories of the store
	// Unused describes the records there that this cluster does not have, and so deletes.
	Unused []string `json:"unused,omitempty"`
}

// TakeOver makes the cluster the owner of all incarnations that it reads.
func (s *Service) TakeOver(ctx context.Context, q TierTakeOver) (taken TierTakenOver, err error) {
	if err := s.lockRestore(ctx); err != nil {
		return taken, err
	}
	defer s.restore.running.Unlock()
	if err := s.controller().CatchUp(ctx); err != nil {
		return taken, err
	}
	was := stateOf(s.controller().Image())
	if was.Restoring {
		return taken, refusal("a restore is not complete; repeat sluice restore --from-tier first")
	}
	both := tiered.New(s.Options.Options) // the node's own may not be configured yet
	both.Configure(tiered.Settings{Incarnations: usable(was.Incarnations)})
	for _, in := range was.borrowed() {
		unused, err := s.unused(ctx, both, in.ID, was.current().Since/1000)
		if err != nil {
			return taken, err
		}
		taken.Sources, taken.Unused = append(taken.Sources, in.ID.String()), append(taken.Unused, unused...)
	}
	_, err = s.alter(ctx, func(now *state) bool {
		for i, in := range now.Incarnations {
			now.Incarnations[i].Owned = in.Owned || slices.Contains(taken.Sources, in.ID.String())
		}
		return q.Confirm && len(taken.Sources) > 0
	})
	return taken, err
}

func (e *env) unused(ctx context.Context, tier *tiered.Tier, in tiered.IncarnationID, restoredAt int64) (unused []string, err error) {
	topics, err := tier.List(ctx, in.String())
	for _, dir := range topics {
		t, valid := topicNamed(e.controller().Image(), dir.Name)
		if t == nil {
			if valid {
				unused = append(unused, fmt.Sprintf("the topic in %s/%s", in, dir.Name))
			}
			continue
		}
		partitions, err := tier.List(ctx, in.String()+"/"+dir.Name)
		if err != nil {
			return nil, err
		}
		for _, dir := range partitions {
			index, _ := strconv.ParseInt(dir.Name, 10, 32)
			p := tiered.Partition{Name: t.Name + "-" + dir.Name, TopicID: t.ID, Index: int32(index)}
			if end, err := tier.Diverged(ctx, p, in, restoredAt); err != nil {
				return nil, err
			} else if end > 0 {
				unused = append(unused, fmt.Sprintf("newer records of %s, up to offset %d", p.Name, end-1))
			}
		}
	}
	return unused, err
}
