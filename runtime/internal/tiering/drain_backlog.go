package tiering

import (
	"context"
	"errors"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence/record"
)

// backlogAge is how soon after one UploadBacklog another has nothing to add.
const backlogAge = time.Second

// UploadBacklog finds out whether the store works, and has the cluster's records
// uploaded. The node still serves, so that Drain keeps clients out for the last records only.
func (s *Service) UploadBacklog(ctx context.Context) {
	if ctx.Err() != nil || !s.uploadsAtStop() || time.Since(s.stop.uploadedAt) < backlogAge {
		return
	}
	s.checkController(ctx)
	s.checkStore(ctx)
	if s.stop.failure == nil && !s.stop.slow() {
		_ = s.useStore(ctx, s.stop.timeout, s.awaitBacklog) // Drain reports what is missing
		_ = s.useStore(ctx, s.stop.timeout, s.awaitDeletedLogs)
	}
	if ctx.Err() == nil {
		s.stop.uploadedAt = time.Now()
	}
}

// checkStore sets or clears the stop's failure. If ctx ends first, the earlier result stands.
func (s *Service) checkStore(ctx context.Context) {
	began, probe := time.Now(), s.probe()
	_ = persist(ctx, min(stuckMax, s.stop.timeout), func() error {
		asked := time.Now()
		switch err := s.store.silence.await(ctx, s.stop.timeout, probe); {
		case err == nil, errors.Is(err, errPaused), s.store.silence.writtenSince(began):
			s.stop.failure, s.stop.latency = nil, time.Since(asked)
		case ctx.Err() == nil:
			s.stop.failure = err
		default:
			s.stop.latency = time.Since(asked)
		}
		return s.stop.failure
	})
}

// probe returns a request to the store: a heartbeat if this node may write one, or else a read.
// Without a majority a heartbeat would wait for the catalog's writer, which waits for the metadata.
func (s *Service) probe() func(context.Context) error {
	if v := s.view(); v.state.Published && s.keeper.Load().leads(v) && !s.stop.noController {
		return func(ctx context.Context) error {
			return s.guard.confirm(ctx, s.guard.beat)
		}
	}
	return func(ctx context.Context) error {
		_, err := s.catalogs.Incarnations(ctx)
		return err
	}
}

func (s *Service) awaitBacklog(ctx context.Context) error {
	var backlog stopBacklog
	var demands []demand
	for began := time.Now(); ; {
		reports := s.askLeaders(ctx, PeerRequest{Report: true, Final: true, Demands: demands})
		if demands = backlog.step(reports); len(demands) == 0 {
			return nil
		}
		if !backoff.Sleep(ctx, min(max(time.Since(began)/8, pollMin), pollMax)) {
			return ctx.Err()
		}
	}
}

// stopBacklog follows the upload of the records that the partitions had at its first step.
type stopBacklog struct {
	first map[place]leaderReport
}

// step returns the uploads that are still worth waiting for. There are none once records prove
// to arrive faster than the store takes them: serving on would leave more of them behind.
func (b *stopBacklog) step(reports map[place]leaderReport) (demands []demand) {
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
			demands = append(demands, demand{place: at, To: was.End, Final: true})
		}
	}
	if uploaded > 0 && added-uploaded > backlog/4 {
		return nil
	}
	return demands
}
