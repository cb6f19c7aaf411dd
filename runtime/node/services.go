package node

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/backup"
	"github.com/sluicehq/sluice/runtime/internal/balance"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/link"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmem"
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
	"github.com/sluicehq/sluice/runtime/internal/scrub"
)

// A startFunc starts a background service, and returns what stops it and waits for its end:
// nil if the service has nothing to do on this node.
type startFunc func() (stop func())

// background runs services from the end of Serve until Stop, which ends them in reverse order
// before the broker. Stop may come first; then none starts.
type background struct {
	mu       sync.Mutex
	services []startFunc // not started yet
	stops    []func()
}

func (b *background) start() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, start := range b.services {
		if stop := start(); stop != nil {
			b.stops = append(b.stops, stop)
		}
	}
	b.services = nil
}

func (b *background) stop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, stop := range slices.Backward(b.stops) {
		stop()
	}
	b.services, b.stops = nil, nil
}

// startLoop runs loop, again after a panic, until stop closes done. stop waits for its end.
func startLoop(log *slog.Logger, name string, loop func(done <-chan struct{})) (stop func()) {
	return task.Background(context.Background(), func(ctx context.Context) {
		task.Retry(ctx.Done(), task.Logged(log, name), func() { loop(ctx.Done()) })
	})
}

// markersWait is how long a backup in a cluster waits for transaction markers. A commit is
// acknowledged before its markers are written, and the coordinator that would write them
// again may be restored from a later backup, in which it has moved on.
const markersWait = time.Second

// Backup writes everything that the node has acknowledged to w, in the format that
// sluice restore reads. The node serves meanwhile. One backup runs at a time.
func (n *Node) Backup(ctx context.Context, w io.Writer) error {
	if b := n.Cluster.withOthers(); b != nil && b.Coordination.HasTxns() {
		if !backoff.Sleep(ctx, markersWait) {
			return ctx.Err()
		}
	}
	return backup.Write(w, n.env.store, n.env.Config.Dir, backup.Header{Node: n.env.Config.Name, Version: n.env.Version})
}

func startBalancer(env *environment, balancer *balance.Service) startFunc {
	return func() (stop func()) {
		if !runsBroker(env.Config) {
			return nil
		}
		return task.Background(context.Background(), func(ctx context.Context) {
			task.Parallel([]func(context.Context){balancer.Sample, balancer.Run}, func(_ int, loop func(context.Context)) {
				task.Retry(ctx.Done(), task.Logged(env.Log, "balance"), func() { loop(ctx) })
			})
		})
	}
}

// FleetNode is what serving edge hosts needs of the node.
func (n *Node) FleetNode() fleet.Node {
	return fleet.Node{
		Name: n.env.Config.Name, Version: n.env.Version, Log: n.env.Log, Audit: n.Security.audit, Peers: n.Kafka.Peers, Tree: n.env.tree,
		Broker: n.Cluster.clustered, Topic: n.Agents.topics.topic, CheckWrite: n.Agents.topics.checkWrite, Schema: n.Kafka.schemas.registry.Relay,
		Current: func() bool {
			return n.Cluster.currentMetadata() != nil && n.Cluster.leased() && !n.Cluster.Broker().Watchdog.Isolated()
		},
		CheckBatch: func(principal, topic string, b record.Batch, config *partition.Config) (time.Duration, error) {
			return n.Kafka.served.Load().inside.CheckBatch(principal, topic, b, config)
		},
	}
}

// newLinks returns what mirrors the topics of other clusters.
func newLinks(ks *kafkaService) *link.Service {
	memory := linkmem.New(ks.memory.Links())
	memory.MakeRoom = ks.memory.MakeRoomForLinks
	return link.New(link.Env{
		Broker: ks.cluster.Broker, Clients: ks.LocalClients(), Peers: ks.Peers, Store: ks.env.store, Tree: ks.env.tree, Log: ks.env.Log,
		Standbys: ks.standbys, CheckStore: ks.Tiering.CheckPrimaryGone, Memory: memory,
	})
}

// linkWarnings are about what has happened to a link, such as a write to its source after the promotion.
func linkWarnings(links *link.Service) (warnings []admin.Reason) {
	for _, h := range links.Health() {
		if h.Warning != nil {
			warnings = append(warnings, admin.Reason{Part: "link/" + h.Link, State: agent.Backoff, Reason: h.Warning.Error()})
		}
	}
	return warnings
}

// scrubService verifies the stored data in the background. Only start sets running, once.
type scrubService struct {
	env     *environment
	running atomic.Pointer[scrub.Scrubber] // nil while there is none
}

func (s *scrubService) start() (stop func()) {
	c := s.env.Config.Scrub.WithDefaults()
	if c.Interval <= 0 {
		return nil
	}
	s.running.Store(scrub.Start(scrub.Options{Store: s.env.store, Log: s.env.Log, Tree: s.env.tree, Interval: c.Interval, Rate: c.Rate}))
	return s.running.Load().Stop
}

// status includes the counters of the tier's scrub.
func (s *scrubService) status(tier scrub.Stats) *nodestats.ScrubStatus {
	if running := s.running.Load(); running != nil {
		all := running.Stats()
		all.Bytes, all.Found, all.Errors = all.Bytes+tier.Bytes, all.Found+tier.Found, all.Errors+tier.Errors
		return new(nodestats.ScrubStatus(all))
	}
	return nil
}
