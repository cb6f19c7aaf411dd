package tier

import (
	"context"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/tier/backup"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/guard"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/restore"
	"github.com/sluicehq/sluice/runtime/internal/tier/upload"
	"github.com/sluicehq/sluice/runtime/internal/tier/watched"
)

// Options are what a Service needs of its node.
type Options struct {
	tierstore.Options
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
	// Broker is not called before the node has one. The jobs get only what they use of it.
	Broker func() *broker.Broker
	// Client connects to the node's own cluster.
	Client func(...kgo.Opt) (*kgo.Client, error)
	// Keys returns the operator's keys, or nil.
	Keys func() (*encryption.Keyring, error)
}

// New builds what lasts as long as the node, and returns a Service that does nothing before Start.
func New(o Options) *Service {
	store := &watched.Store{Store: o.Store}
	o.Store = store
	s := &Service{Options: o, store: store, tier: tierstore.New(o.Options)}
	s.catalogs = catalog.Store{Tier: s.tier, Cipher: o.Disk.Cipher, Keys: o.Keys}
	s.cluster = &metadata.Cluster{
		Tier: s.tier, Disk: o.Disk, Log: o.Log, GracePeriod: o.Grace, GraceOmitted: o.GraceOmitted,
		StoreID:  fmt.Sprintf("%.8x", sha256.Sum256([]byte(o.URL))),
		Replicas: func() *broker.Catalog { return o.Broker().Catalog },
	}
	s.peers = &peer.Client{Network: o.Peers, Cluster: s.cluster, Disk: o.Disk}
	s.guard = guard.New(&guard.Env{
		Cluster: s.cluster, Peers: s.peers, Catalogs: s.catalogs, Silence: &store.Silence, Disk: o.Disk, Log: o.Log,
		Dir: o.Dir, Mount: o.Mount, Interval: o.Interval, Draining: s.draining.Load,
	})
	store.ReadOnly = func() bool {
		f := s.cluster.Controller().Image().Fence()
		return f.Kind == lineage.Rehearsal && f.By != linkapi.RehearsalKind || !f.Set() && !s.guard.Genuine()
	}
	restores := &restore.Env{
		Cluster: s.cluster, Guard: s.guard, Peers: s.peers, Tier: s.tier, TierOptions: o.Options, Catalogs: s.catalogs, Disk: o.Disk, Log: o.Log,
		Client: s.client, Draining: s.draining.Load, Backup: o.Backup, UploadBytes: o.UploadBytes,
		Ends: func(ctx context.Context, ids []partition.ID) []record.Offset {
			return o.Broker().LagReader.Ends(ctx, ids)
		},
	}
	s.driver, s.leader = restore.NewDriver(restores), restore.Leader{Env: restores}
	s.actor = supervise.NewService("tier", s.run)
	return s
}

func (s *Service) client() (*kgo.Client, error) { return s.Client(kgo.ClientID("sluice-tier")) }

// run builds the jobs that last for one run of the actor, and repeats their passes.
func (s *Service) run(run *supervise.Run) {
	s.store.ReportTo(run)
	u := upload.New(&upload.Env{
		Cluster: s.cluster, Guard: s.guard, Peers: s.peers, Tier: s.tier, Catalogs: s.catalogs, Disk: s.Disk, Log: s.Log,
		Restore: s.leader, Interval: s.Interval, UploadBytes: s.UploadBytes,
		DeletedLogs: func() *broker.DeletedLogs { return s.Broker().DeletedLogs },
	}, run)
	checker := guard.NewChecker(s.guard, run)
	k := backup.NewKeeper(&backup.Env{
		Cluster: s.cluster, Guard: s.guard, Peers: s.peers, Tier: s.tier, Catalogs: s.catalogs, Disk: s.Disk, Log: s.Log,
		Client: s.client, Backup: s.Backup, Interval: s.Interval,
		Leaders: func() *broker.Leaders { return s.Broker().Leaders },
	}, checker, run)
	access := watched.NewAccessCheck(s.tier, s.Log, run)
	s.access.Store(access)
	s.uploader.Store(u)
	s.keeper.Store(k)
	// Each has its own goroutine: a slow purge must not delay a heartbeat.
	for _, pass := range []func(context.Context){checker.Pass, k.CatalogPass, k.PointPass, k.PurgePass, u.ReleasePass, u.DeletedPass, u.FlushPass} {
		run.Start(func() { s.repeat(run, nil, pass) })
	}
	run.Start(func() { access.Run(run.Ctx, s.accessProbe) })
	run.Start(func() { s.repeat(run, s.driver.Wake(), s.driver.Drive) })
	s.repeat(run, u.Wake, u.Pass)
}

// accessProbe names the same file at each start, so that at most one stays behind.
func (s *Service) accessProbe() (name string, mayWrite bool) {
	v := s.cluster.View()
	// An empty cluster may be about to rehearse a restore, which must not write to the store.
	mayWrite = s.guard.Genuine() && !v.Paused() && v.InUse()
	return fmt.Sprintf("probe-%08x-%d", crc32.ChecksumIEEE([]byte(v.ClusterID)), s.cluster.Node()), mayWrite
}

// repeat calls pass until the run ends.
func (s *Service) repeat(run *supervise.Run, wake <-chan struct{}, pass func(context.Context)) {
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
