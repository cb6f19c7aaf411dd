package tier

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/runtime/internal/scrub"
	"github.com/sluicehq/sluice/runtime/internal/tier/backup"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/guard"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/restore"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
	"github.com/sluicehq/sluice/runtime/internal/tier/upload"
	"github.com/sluicehq/sluice/runtime/internal/tier/watched"
)

// Service is a node's tiered storage. It passes the node's and the operator's calls to the guard, the
// uploader, the backup's keeper and the restore driver.
type Service struct {
	Options
	store    *watched.Store
	tier     *tierstore.Tier
	catalogs catalog.Store
	cluster  *metadata.Cluster
	peers    *peer.Client
	guard    *guard.Guard
	driver   *restore.Driver
	leader   restore.Leader
	// Each run of the actor sets these three, keeper last.
	uploader atomic.Pointer[upload.Uploader]
	keeper   atomic.Pointer[backup.Keeper]
	access   atomic.Pointer[watched.AccessCheck]
	scrubber atomic.Pointer[scrub.Scrubber]
	actor    *supervise.Service
	stop     stopState
	// From the start of the node's stop, delivering is set until its sinks are done, and draining until its uploads are.
	delivering, draining atomic.Bool
}

// Tier is what partitions read through; nil for a nil Service.
func (s *Service) Tier() *tierstore.Tier {
	if s == nil {
		return nil
	}
	return s.tier
}

// Start starts the actor "tier", once the broker has the cluster's metadata.
func (s *Service) Start() {
	if s == nil {
		return
	}
	if s.Backup && s.Disk.Cipher() == nil {
		s.Log.Warn("--tier-backup stores secrets unencrypted: password hashes, the fleet's key, and the credentials of topologies and links. Restrict access to the tier, or use --encryption-key-file")
	}
	if err := s.actor.Start(s.Tree, nil); err != nil {
		s.Log.Error("cannot start tiered storage", "err", err)
	}
}

// Stop records the stop in the store, and ends the actor. It returns when ctx ends at the latest.
func (s *Service) Stop(ctx context.Context) {
	s.actor.Cancel()
	if s.running() == nil {
		s.recordStop(ctx)
	}
	err := s.store.Silence.Await(ctx, cancelTimeout, func(context.Context) error {
		s.tier.Close()
		s.actor.Stop()
		return nil
	})
	if err != nil {
		s.Log.Warn("stopping with requests to the tier in flight", "err", err)
	}
}

// Admit is guard.Guard.Admit. The node calls it before it serves clients.
func (s *Service) Admit(ctx context.Context, waits func(why *string)) error {
	if s == nil {
		return nil
	}
	return s.guard.Admit(ctx, waits)
}

// CheckPrimaryGone is guard.Guard.CheckPrimaryGone.
func (s *Service) CheckPrimaryGone(ctx context.Context, l lineage.Lineage) error {
	if s == nil {
		return nil
	}
	return s.guard.CheckPrimaryGone(ctx, l)
}

// Restore has the controller bring the cluster up to the newest that it and the store have, or restore
// chosen topics. If that is in progress or done, it reports the result. The restore outlasts ctx.
func (s *Service) Restore(ctx context.Context, q tierapi.TierRestore) (tierapi.TierRestored, error) {
	result, err := s.submit(ctx, peer.Command{Restore: &q})
	if err != nil {
		err = fmt.Errorf("restore from the tier: %w", err)
	}
	return result.Restored, err
}

// TakeOver makes the cluster the owner of all incarnations that it reads. One that the tier has
// fenced becomes the newest generation. It is refused while another copy runs, unless q.Force.
func (s *Service) TakeOver(ctx context.Context, q tierapi.TierTakeOver) (taken tierapi.TierTakenOver, err error) {
	result, err := s.submit(ctx, peer.Command{TakeOver: &q})
	return result.TakenOver, err
}

// submit returns when a controller has run c.
func (s *Service) submit(ctx context.Context, c peer.Command) (peer.Outcome, error) {
	if s == nil {
		return peer.Outcome{}, s.running()
	}
	// A node is ready a moment before this service runs.
	if err := backoff.Retry(ctx, retry.For(peer.LeadersWait), s.running); err != nil {
		return peer.Outcome{}, err
	}
	return s.driver.Submit(ctx, c)
}

// ServePeer answers another node, or this one.
func (s *Service) ServePeer(ctx context.Context, q peer.Request) (r peer.Report, err error) {
	if q.Disks {
		return peer.Report{MayBeClone: s == nil || !s.guard.Genuine()}, nil
	}
	if err := s.running(); err != nil {
		return r, err
	}
	r = peer.Report{Store: s.cluster.StoreID, Backup: s.Backup, Draining: s.draining.Load(), Delivering: s.delivering.Load()}
	if q.Command != nil {
		r.Outcome, err = s.driver.ServeCommand(ctx, *q.Command)
		return r, err
	}
	if q.Point {
		return r, s.keeper.Load().FinalPoint(ctx)
	}
	if !q.Made.IsZero() {
		s.guard.Point.Store(q.Made.UnixMilli())
	}
	if q.CatchUp {
		if _, err = s.cluster.FreshView(ctx); err == nil {
			err = s.Broker().Progress.AwaitTopics(ctx)
		}
	}
	if err = cmp.Or(err, s.leader.CheckDeleted(q.Deleted)); err != nil {
		return r, err
	}
	s.uploader.Load().Demand(q.Demands)
	if q.Report {
		r.Leaders = s.uploader.Load().Reports(q.Final)
	}
	r.Written = q.Written != nil && s.leader.HasWritten(*q.Written)
	r.Compared = s.leader.Compare(q.Comparisons)
	r.Refilled = s.leader.Refill(ctx, q.Refills, q.Sources)
	return r, nil
}

func (s *Service) running() error {
	switch {
	case s == nil:
		return tierapi.Refusal("this node has no tier; start it with --tier")
	case s.keeper.Load() == nil:
		return tierapi.Refusal("this node is still starting")
	}
	return nil
}

// Status is nil for a nil Service.
func (s *Service) Status() *tierapi.TierStatus {
	if s == nil {
		return nil
	}
	t := s.tier
	status := &tierapi.TierStatus{
		Requests: t.Requests.Load(), Errors: t.Errors.Load(), UploadedBytes: t.UploadedBytes.Load(), DownloadedBytes: t.DownloadedBytes.Load(),
		CachedBytes: t.CachedBytes(), MergedObjects: t.MergedObjects.Load(),
	}
	s.driver.Describe(status)
	if err := t.ReadFailure(); err != nil {
		status.Unreadable = true
		tierapi.Warn(status, "cannot read %v", err)
	}
	if scrubber := s.scrubber.Load(); scrubber != nil {
		describeDamage(status, scrubber.Damaged())
	}
	if k := s.keeper.Load(); k != nil {
		s.access.Load().Describe(status)
		k.Describe(status)
		s.uploader.Load().Describe(status)
	}
	return status
}
