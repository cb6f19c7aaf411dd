package link

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/cutover"
	"github.com/sluicehq/sluice/runtime/internal/link/fetcher"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

// ServePeer answers another node, or this one.
func (s *Service) ServePeer(ctx context.Context, q session.PeerRequest) (report session.PeerReport, err error) {
	if !s.running() {
		return report, ErrUnavailable
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.StepTimeout)
	defer cancel()
	switch {
	case q.Disk:
		if !s.Broker().Catalog.Settings().ControllerOnly {
			report.FreeBytes = s.Broker().Catalog.FreeBytes()
		}
		return report, nil
	case q.Successor:
		return session.PeerReport{Successor: s.Standbys.Successor()}, nil
	case q.Hurry:
		s.stateOf(q.Link).sync.Hurry()
		return report, nil
	case q.Releases != nil:
		return report, s.fetcherOf(q.Link).Release(ctx, q.Releases)
	case q.Batches != nil:
		return report, appendImported(ctx, s.node, q.Link, q.Batches)
	case q.Step == "" && q.Deleted == nil:
		return s.report(q.Link), nil
	}
	// The epochs are read first, so that the metadata is at least as new as each leadership.
	refs := s.node.Leading(s.node.View().Of(q.Link))
	if err := s.applyMetadata(ctx); err != nil {
		return report, err
	}
	for _, id := range q.Deleted {
		prefix := strings.TrimSuffix(partition.LogName(id, 0), "0")
		if slices.ContainsFunc(s.Store.Logs(), func(name string) bool { return strings.HasPrefix(name, prefix) }) {
			return report, errors.New("it is still deleting the earlier copy")
		}
	}
	view, reports := s.node.View(), make([]session.ReplicaReport, len(refs))
	var steps task.Group
	for i, ref := range refs {
		if view.Mirrors[ref.ID().Topic].State == q.Step {
			steps.Start(func() {
				if takeStep(ctx, q, ref, view.Mirrors[ref.ID().Topic]) == nil {
					reports[i] = reportOn(ref)
					reports[i].Producer = highestProducer(ref)
					reports[i].Peak = ref.Peak()
					reports[i].Compacted = ref.CompactedTo() > 0
				}
			})
		}
	}
	steps.Wait()
	report.Partitions = slices.DeleteFunc(reports, func(r session.ReplicaReport) bool { return r.ID.Topic == "" })
	return report, nil
}

// applyMetadata returns when this node's partitions go by every change made before the call.
func (s *Service) applyMetadata(ctx context.Context) error {
	if err := s.node.Control().CatchUp(ctx); err != nil {
		return err
	}
	return s.Broker().Progress.AwaitTopics(ctx)
}

func takeStep(ctx context.Context, q session.PeerRequest, ref partition.MirrorRef, m mirror.Topic) error {
	if q.Step == linkapi.Sealing && m.Next != nil {
		if err := ref.SkipTo(ctx, record.Offset(mirror.OffsetAt(m.Next, ref.ID().Index))); err != nil {
			return err
		}
	}
	switch {
	case slices.Contains(q.Seal, ref.ID().Topic):
		return ref.SealBeforeHiding(ctx)
	case q.Step == linkapi.Sealing:
		return ref.Seal(ctx)
	case q.Step != linkapi.Promoted:
		return ref.Stopped(ctx)
	case ref.Config().Mirror != partition.NotMirror && !m.RolledBack:
		return partition.ErrMirror
	}
	return nil
}

func reportOn(ref partition.MirrorRef) session.ReplicaReport {
	return session.ReplicaReport{ID: ref.ID(), Epoch: ref.Epoch, Start: int64(ref.LogStart()), Stable: int64(ref.LastStable()), End: int64(ref.HighWatermark())}
}

func highestProducer(ref partition.MirrorRef) (highest int64) {
	ref.Producers(func(list []partitionlog.Producer) {
		for _, p := range list {
			if p.ID < cutover.PlausibleProducerID {
				highest = max(highest, p.ID)
			}
		}
	})
	return highest
}

func (s *Service) fetcherOf(link string) *fetcher.Fetcher {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.fetchers[link]; f != nil {
		return f
	}
	return fetcher.New(s.node, linkmeta.Link{}, nil)
}

func (s *Service) report(link string) (report session.PeerReport) {
	last := s.stateOf(link).sync.Report()
	report.Sync = &session.SyncSummary{PointAge: time.Since(last.Point)}
	if err := last.Err(); err != nil {
		report.Sync.Problem = err.Error()
	}
	known := s.fetcherOf(link).Progress()
	for _, ref := range s.node.Leading(s.node.View().Of(link)) {
		r := reportOn(ref)
		r.Progress = known[ref]
		report.Partitions = append(report.Partitions, r)
	}
	return report
}
