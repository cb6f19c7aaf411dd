package upload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
)

// AwaitBacklog has the leaders upload what they have, for as long as that is worth waiting for.
func (u *Uploader) AwaitBacklog(ctx context.Context) error {
	var backlog stopBacklog
	var demands []peer.Demand
	for began := time.Now(); ; {
		reports := u.Peers.AskLeaders(ctx, peer.Request{Report: true, Final: true, Demands: demands})
		if demands = backlog.step(reports); len(demands) == 0 {
			return nil
		}
		if !backoff.Sleep(ctx, min(max(time.Since(began)/8, retry.PollMin), retry.PollMax)) {
			return ctx.Err()
		}
	}
}

// stopBacklog follows the upload of the records that the partitions had at its first step.
type stopBacklog struct {
	first map[peer.Place]peer.LeaderReport
}

// step returns the uploads that are still worth waiting for. There are none once records prove
// to arrive faster than the store takes them: serving on would leave more of them behind.
func (b *stopBacklog) step(reports map[peer.Place]peer.LeaderReport) (demands []peer.Demand) {
	if b.first == nil {
		b.first = reports
	}
	var backlog, uploaded, added record.Offset
	for at, was := range b.first {
		now, led := reports[at]
		if !led || now.Exempt || now.Failure != "" {
			continue
		}
		backlog += was.End - max(was.Stored, was.Start)
		uploaded += now.Stored - was.Stored
		added += now.End - was.End
		if now.Stored < was.End {
			demands = append(demands, peer.Demand{Place: at, To: was.End, Final: true})
		}
	}
	if uploaded > 0 && added-uploaded > backlog/4 {
		return nil
	}
	return demands
}

// Halt suspends the jobs for good, before UploadAlone.
func (u *Uploader) Halt() { u.halted.Store(true) }

// UploadAlone uploads the partitions that no other node leads, without a majority.
func (u *Uploader) UploadAlone(ctx context.Context) error {
	v := u.Cluster.View()
	if !u.Guard.Verified(v) {
		return errors.New("it has not found the cluster in the tier")
	}
	led := u.Peers.AskLeaders(ctx, peer.Request{Report: true})
	var refs []partition.Ref
	u.Cluster.Replicas().Partitions(func(ref partition.Ref) {
		_, elsewhere := led[peer.Place{Topic: ref.TopicID(), Index: ref.ID().Index}]
		stored := !controller.InternalTopic(ref.ID().Topic) && !routeOf(ref, v.BackedUp()).exempt(true) && !v.Restoring(ref.TopicID())
		if stored && ref.Offline() == nil && (ref.Leading() || !elsewhere) && ref.Tier().Next() < ref.HighWatermark() {
			refs = append(refs, ref)
		}
	})
	failures := make([]error, len(refs))
	_ = task.Each(refs, parallelPartitions, func(i int, ref partition.Ref) error {
		log, limit := ref.Tier(), max(u.UploadBytes/parallelPartitions, tierstore.MinObjectBytes)
		if err := u.Tier.ExtendBackup(ctx, log.Partition(), backupKeyOf(v, ref).identity(), log, log.Next(), ref.HighWatermark(), min(limit, tierstore.MaxObjectBytes)); err != nil {
			failures[i] = fmt.Errorf("%s: %w", ref.ID(), err)
		}
		return ctx.Err()
	})
	return cmp.Or(cmp.Or(failures...), ctx.Err())
}
