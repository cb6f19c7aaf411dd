package link

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// PeerPath is where nodes ask each other about links. It is no route of the admin API.
const PeerPath = "/peer/link"

const (
	reportTimeout = 3 * time.Second
	stepTimeout   = 10 * time.Second
)

// PeerRequest asks a node about the partitions of a link that it leads.
type PeerRequest struct {
	Link string
	// Step, if set, selects the topics in that state. A partition is reported once it has done
	// what the state requires.
	Step linkapi.State
	// Seal names the Frozen topics whose open transactions are aborted.
	Seal []string
	// Deleted are topics of which the node must have nothing left.
	Deleted   []controller.TopicID
	Batches   *linkapi.ImportedBatches
	Disk      bool
	Releases  []release `json:",omitempty"`
	Successor bool      `json:",omitempty"`
	// Hurry asks the coordinator for a sync pass now.
	Hurry bool `json:",omitempty"`
}

// PeerReport answers a PeerRequest.
type PeerReport struct {
	Partitions []replicaReport
	FreeBytes  int64
	Successor  string       `json:",omitempty"` // see Standbys.successor
	Sync       *syncSummary `json:",omitempty"`
}

// syncSummary is what the coordinator tells of its last pass. Ages need no common clock.
type syncSummary struct {
	PointAge time.Duration
	Problem  string
}

type replicaReport struct {
	ID                 partition.ID
	Epoch              int32
	Start, Stable, End int64
	Producer           int64        // the highest id of a client
	Compacted          bool         `json:",omitempty"` // ever
	Peak               lineage.Peak `json:",omitempty"`
	Progress           progress
}

// ServePeer answers another node, or this one.
func (s *Service) ServePeer(ctx context.Context, q PeerRequest) (report PeerReport, err error) {
	if !s.running() {
		return report, ErrUnavailable
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	switch {
	case q.Disk:
		if !s.Broker().Settings().ControllerOnly {
			report.FreeBytes = s.Broker().Catalog.FreeBytes()
		}
		return report, nil
	case q.Successor:
		return PeerReport{Successor: s.Standbys.successor()}, nil
	case q.Hurry:
		s.syncOf(q.Link).hurry()
		return report, nil
	case q.Releases != nil:
		return report, s.fetcherOf(q.Link).release(ctx, q.Releases)
	case q.Batches != nil:
		return report, appendImported(ctx, s, q.Link, q.Batches)
	case q.Step == "" && q.Deleted == nil:
		return s.report(q.Link), nil
	}
	// The epochs are read first, so that the metadata is at least as new as each leadership.
	refs := s.leading(s.view().of(q.Link))
	if err := s.applyMetadata(ctx); err != nil {
		return report, err
	}
	for _, id := range q.Deleted {
		prefix := strings.TrimSuffix(partition.LogName(id, 0), "0")
		if slices.ContainsFunc(s.Store.Logs(), func(name string) bool { return strings.HasPrefix(name, prefix) }) {
			return report, errors.New("it is still deleting the earlier copy")
		}
	}
	view, reports := s.view(), make([]replicaReport, len(refs))
	var steps task.Group
	for i, ref := range refs {
		if view.mirrors[ref.ID().Topic].State == q.Step {
			steps.Start(func() {
				if q.step(ctx, ref, view.mirrors[ref.ID().Topic]) == nil {
					reports[i] = reportOn(ref)
					reports[i].Producer = highestProducer(ref)
					reports[i].Peak = ref.Peak()
					reports[i].Compacted = ref.CompactedTo() > 0
				}
			})
		}
	}
	steps.Wait()
	report.Partitions = slices.DeleteFunc(reports, func(r replicaReport) bool { return r.ID.Topic == "" })
	return report, nil
}

// applyMetadata returns when this node's partitions go by every change made before the call.
func (s *Service) applyMetadata(ctx context.Context) error {
	if err := s.control().CatchUp(ctx); err != nil {
		return err
	}
	return s.Broker().Progress.AwaitTopics(ctx)
}

func (q PeerRequest) step(ctx context.Context, ref partition.MirrorRef, m mirror) error {
	if q.Step == linkapi.Sealing && m.Next != nil {
		if err := ref.SkipTo(ctx, record.Offset(offsetAt(m.Next, ref.ID().Index))); err != nil {
			return err
		}
	}
	switch {
	case slices.Contains(q.Seal, ref.ID().Topic):
		return ref.SealForCut(ctx)
	case q.Step == linkapi.Sealing:
		return ref.Seal(ctx)
	case q.Step != linkapi.Promoted:
		return ref.Stopped(ctx)
	case ref.Config().Mirror != partition.NotMirror && !m.RolledBack:
		return partition.ErrMirror
	}
	return nil
}

func reportOn(ref partition.MirrorRef) replicaReport {
	return replicaReport{ID: ref.ID(), Epoch: ref.Epoch, Start: int64(ref.LogStart()), Stable: int64(ref.LastStable()), End: int64(ref.HighWatermark())}
}

func highestProducer(ref partition.MirrorRef) (highest int64) {
	ref.Producers(func(list []partitionlog.Producer) {
		for _, p := range list {
			if p.ID < plausibleProducerID {
				highest = max(highest, p.ID)
			}
		}
	})
	return highest
}

func (s *Service) fetcherOf(link string) *fetcher {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.fetchers[link]; f != nil {
		return f
	}
	return &fetcher{throttle: newThrottle(0)}
}

func (s *Service) report(link string) (report PeerReport) {
	last := s.syncOf(link).report()
	report.Sync = &syncSummary{PointAge: time.Since(last.point)}
	if err := last.err(); err != nil {
		report.Sync.Problem = err.Error()
	}
	known := map[partition.MirrorRef]progress{}
	for _, f := range s.fetcherOf(link).all() {
		known[f.MirrorRef] = f.progress()
	}
	for _, ref := range s.leading(s.view().of(link)) {
		r := reportOn(ref)
		r.Progress = known[ref]
		report.Partitions = append(report.Partitions, r)
	}
	return report
}

func (q PeerRequest) encode() peerhttp.Request {
	return peerhttp.Request{Caller: peerhttp.AsNode, Method: http.MethodPost, Path: PeerPath, Body: linkmeta.JSON(q)}
}

// askLeaders returns the reports of the partitions whose leaders answered, and why a node did not.
func (s *Service) askLeaders(ctx context.Context, q PeerRequest) (reports map[partition.ID]replicaReport, err error) {
	limit := reportTimeout
	if q.Step != "" {
		limit += stepTimeout
	}
	reports = map[partition.ID]replicaReport{}
	for _, reply := range peerhttp.AskAll[PeerReport](ctx, s.Peers, limit, q.encode()) {
		if reply.Err != nil {
			err = fmt.Errorf("node %s: %w", reply.Node.Name, reply.Err)
		}
		for _, r := range reply.Value.Partitions {
			if r.Epoch >= reports[r.ID].Epoch {
				reports[r.ID] = r
			}
		}
	}
	return reports, err
}

// allReported names a partition of mirrors that reports lack.
func allReported(reports map[partition.ID]replicaReport, mirrors ...mirror) error {
	for _, id := range partitionsOf(mirrors...) {
		if _, ok := reports[id]; !ok {
			return fmt.Errorf("partition %s has no leader here that answers; see sluice cluster health", id)
		}
	}
	return nil
}
