// Package tiering runs tiered storage on a node. Every node uploads the partitions that it leads
// (uploader) and compares the cluster with the store (guard). The controller also writes the catalog
// (keeper), makes restore points (round), purges (purger) and runs restores (driver).
//
// Packages tiered and catalog have the formats, and docs/internals/recovery.md the design.
package tiering

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/service"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/scrub"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
)

// Options are what a Service needs of its node.
type Options struct {
	tiered.Options
	URL string // of the store
	// Backup keeps the inventory and all topics in the store, and deleted topics for Grace.
	Backup bool
	Grace  time.Duration
	// GraceOmitted says that Grace is only the default, which does not shorten the cluster's.
	GraceOmitted bool
	// Dir is the node's data directory. Mount differs for any clone of that, and may after a reboot.
	Dir, Mount string
	Peers      *peerhttp.Network
	// Interval is how far the store may fall behind records and group offsets.
	Interval time.Duration
	// ScrubInterval and ScrubRate are as in scrub.Options; an interval of 0: no scrub.
	ScrubInterval time.Duration
	ScrubRate     int64
	// UploadBytes bounds the memory of uploads.
	UploadBytes int64
	Disk        *persistence.Store
	Tree        *supervise.Tree
	// Broker returns nil until the node has one.
	Broker func() *broker.Broker
	// Client connects to the node's own cluster.
	Client func(...kgo.Opt) (*kgo.Client, error)
	// Keys returns the operator's keys, or nil.
	Keys func() (*encryption.Keyring, error)
}

// env is what the parts of a Service share.
type env struct {
	Options
	tier     *tiered.Tier
	catalogs catalog.Store
	views    views
	// writable is the incarnation that this node may change, and verified the one whose catalog it has seen.
	writable, verified atomic.Uint64
	// genuine says that the cluster is no clone; see disks. Until then the node changes nothing in the store.
	genuine atomic.Bool
	// storedCatalog is catalog.Stop.Stored.
	storedCatalog atomic.Int64
	// From the start of the node's stop, delivering is set until its sinks are done, and draining until its uploads are.
	delivering, draining atomic.Bool
}

func (e *env) controller() controller.Ref { return e.Broker().Controller() }

func (e *env) isController() bool { return e.controller().Image().Controller == e.Broker().Node() }

// Service is a node's tiered storage.
type Service struct {
	*env
	store    *watchedStore
	guard    *guard
	restores *restores
	commands *commandQueue
	uploader atomic.Pointer[uploader]
	keeper   atomic.Pointer[keeper]
	access   atomic.Pointer[accessCheck]
	deleter  atomic.Pointer[deleter]
	scrubber atomic.Pointer[scrub.Scrubber]
	actor    *service.Service
	stop     stopState
}

// New returns a Service that does nothing before Start.
func New(o Options) *Service {
	store := &watchedStore{Store: o.Store}
	o.Store = store
	e := &env{Options: o, tier: tiered.New(o.Options)}
	e.catalogs = catalog.Store{Tier: e.tier, Cipher: o.Disk.Cipher, Keys: o.Keys}
	g := newGuard(e)
	store.readOnly = func() bool {
		f := e.controller().Image().Fence()
		return f.Kind == lineage.Rehearsal && f.By != linkapi.RehearsalKind || !f.Set() && !g.genuine.Load()
	}
	s := &Service{env: e, store: store, guard: g, restores: &restores{env: e, guard: g}, commands: newCommandQueue()}
	s.actor = service.New("tier", s.run)
	return s
}

// Tier is what partitions read through; nil for a nil Service.
func (s *Service) Tier() *tiered.Tier {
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
		s.Log.Warn("--tier-backup stores secrets unencrypted: password hashes, the fleet's key, and the credentials of topologies and links. Restrict access to the store, or use --encryption-key-file")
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
	err := s.store.silence.await(ctx, cancelTimeout, func(context.Context) error {
		s.tier.Close()
		s.actor.Stop()
		return nil
	})
	if err != nil {
		s.Log.Warn("stopping with requests to the tier in flight", "err", err)
	}
}

func (s *Service) run(run *service.Run) {
	s.store.run.Store(run)
	u, k := newUploader(s.env, run), newKeeper(s.env, s.guard, run)
	access, deleter := newAccessCheck(s.env, run), newDeleter(s.env, run)
	s.access.Store(access)
	s.deleter.Store(deleter)
	s.uploader.Store(u)
	s.keeper.Store(k)
	// Each has its own goroutine: a slow purge must not delay a heartbeat.
	for _, pass := range []func(context.Context){k.checkPass, k.catalogPass, k.pointPass, k.purgePass, u.releasePass, u.deletedPass, deleter.pass} {
		run.Start(func() { s.repeat(run, nil, pass) })
	}
	run.Start(func() { access.run(run.Ctx) })
	run.Start(func() { s.repeat(run, s.commands.wake, s.drive) })
	s.repeat(run, u.wake, func(context.Context) { u.pass() })
}

// repeat calls pass until the run ends.
func (s *Service) repeat(run *service.Run, wake <-chan struct{}, pass func(context.Context)) {
	tick := time.NewTicker(min(s.Interval/10, 500*time.Millisecond))
	defer tick.Stop()
	for run.Proceed() {
		pass(run.Ctx)
		select {
		case <-tick.C:
		case <-wake:
		case <-run.Ctx.Done():
		}
	}
}
