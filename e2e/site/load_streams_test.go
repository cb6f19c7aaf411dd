package site

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/period"
)

// streamsInput has retention, which deletes the offset gap that an idle group waits behind.
const streamsInput = "visits"

// streamsVisitors each join a streams group of their own, which must expire. Some go silent,
// and the others leave an offset. A visit may fail during a fault, or before the upgrade.
type streamsVisitors struct {
	site *site

	mu       sync.Mutex
	assigned map[string]time.Time // when the member of a group got its tasks
}

func startStreamsVisitors(s *site) workload {
	v := &streamsVisitors{site: s, assigned: map[string]time.Time{}}
	s.writers.every(visitPause, func(round int) { _ = v.visit(s.writers.ctx, fmt.Sprint("streams-visitor-", round), round%2 == 0) })
	return workload{name: "streams groups", verify: v.verify}
}

// leaveStreamsGroup leaves one at the end of its input, which each recovery must move past its offset gap.
func leaveStreamsGroup(s *site) {
	v := &streamsVisitors{site: s, assigned: map[string]time.Time{}}
	s.must("leave a streams group", eventually(s.ctx, func(ctx context.Context) error { return v.visit(ctx, "streams-idle", false) }))
}

func (v *streamsVisitors) visit(ctx context.Context, group string, goSilent bool) error {
	ctx, cancel := context.WithTimeout(ctx, requestMax)
	defer cancel()
	joined, err := v.heartbeat(ctx, harness.StreamsJoin(group, "thread", streamsInput))
	if err != nil {
		return err
	}
	if len(joined.ActiveTasks) > 0 {
		v.mu.Lock()
		v.assigned[group] = time.Now()
		v.mu.Unlock()
	}
	if goSilent {
		return nil
	}
	if _, err := v.heartbeat(ctx, &kmsg.StreamsGroupHeartbeatRequest{Group: group, MemberID: "thread", MemberEpoch: -1}); err != nil {
		return err
	}
	admin := v.site.cluster.Admin()
	end, err := offsetOf(ctx, admin.ListEndOffsets, streamsInput, 0)
	if err != nil {
		return err
	}
	return commitOffset(ctx, admin, group, streamsInput, end)
}

func (v *streamsVisitors) heartbeat(ctx context.Context, req *kmsg.StreamsGroupHeartbeatRequest) (*kmsg.StreamsGroupHeartbeatResponse, error) {
	resp, err := harness.AskCoordinator[*kmsg.StreamsGroupHeartbeatResponse](ctx, v.site.cluster.Client(), req.Group, req)
	if err != nil {
		return nil, err
	}
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}

// verify waits for the end of the groups that are older than the retention of offsets.
func (v *streamsVisitors) verify(ctx context.Context) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.assigned) == 0 {
		return errors.New("no member was ever assigned a task")
	}
	due := time.Now().Add(-shortened(period.Offsets))
	return eventually(ctx, func(ctx context.Context) error {
		listed, err := v.site.cluster.Admin().ListGroups(ctx)
		for group, at := range v.assigned {
			if g, exists := listed[group]; exists && at.Before(due) {
				return fmt.Errorf("group %s is still %s after %v", group, g.State, time.Since(at))
			}
		}
		return err
	})
}
