// Package link mirrors topics of another Kafka or sluice cluster at their own offsets.
//
// On every node the actor link-fetcher copies the partitions that the node leads. On the
// controller's node link-sync copies everything else, and operations such as a promotion take
// turns with it. docs/internals/links.md has the design.
package link

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/service"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmem"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// Errors that callers tell apart.
var (
	ErrNotFound    = errors.New("no such link")
	ErrInvalid     = errors.New("invalid link request")
	ErrUnavailable = errors.New("this node is starting or stopping, or serves no topics")
)

func invalid(format string, args ...any) error {
	return localclient.Reword(ErrInvalid, "%s", fmt.Sprintf(format, args...))
}

// Env is what links need of their node.
type Env struct {
	Broker  func() *broker.Broker // nil while there is none
	Clients *localclient.Factory
	Peers   *peerhttp.Network
	Store   *persistence.Store
	Tree    *supervise.Tree
	Log     *slog.Logger
	// Only a Service needs these. CheckStore fails if the tier shows that a primary with a lineage runs.
	Standbys   *Standbys
	CheckStore func(context.Context, lineage.Lineage) error
	Memory     *linkmem.Budget
}

// Service runs a node's share of all links. It is safe for concurrent use.
type Service struct {
	Env
	cached atomic.Pointer[view]
	jobs   jobs

	mu       sync.Mutex
	fetchers map[string]*fetcher
	syncs    map[string]*syncState
}

// New returns a service that does nothing before Start.
func New(env Env) *Service {
	return &Service{Env: env, fetchers: map[string]*fetcher{}, syncs: map[string]*syncState{}}
}

// Start accepts operations, and spawns the actors once the cluster uses links.
func (s *Service) Start() (stop func()) {
	if s.Broker() == nil {
		return nil
	}
	life, cancel := context.WithCancel(context.Background())
	s.jobs.open(life)
	used, use := context.WithCancel(life)
	unwatch := s.control().Watch(func(image *controller.Image) {
		if image.Enabled(controller.FeatureLinks) {
			use()
		}
	})
	var actors task.Group
	for _, actor := range []*service.Service{service.New(fetcherActor, s.runFetchers), service.New(syncActor, s.runSyncs)} {
		actors.Start(func() {
			if <-used.Done(); life.Err() != nil {
				return
			}
			if err := actor.Start(s.Tree, nil); err != nil {
				s.Log.Error("cannot run links; restart the node", "err", err)
			}
			<-life.Done()
			actor.Stop()
		})
	}
	return func() {
		unwatch()
		cancel()
		s.jobs.close()
		actors.Wait()
	}
}

// copies reports whether a link fetches records now.
func copies(l linkmeta.Link) bool { return l.State == linkapi.Mirroring && l.From != "" }

func (s *Service) runFetchers(run *service.Run) {
	s.forEachLink(run, copies, func(ctx context.Context, l linkmeta.Link) {
		f := &fetcher{Service: s, link: l, run: run, throttle: newThrottle(l.Throttle)}
		s.mu.Lock()
		s.fetchers[l.Name] = f
		s.mu.Unlock()
		defer func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.fetchers[l.Name] == f {
				delete(s.fetchers, l.Name)
			}
		}()
		run.Start(func() { f.watch(ctx) })
		f.reconcile(ctx)
	})
}

func (s *Service) runSyncs(run *service.Run) {
	s.forEachLink(run, func(linkmeta.Link) bool { return s.coordinates() }, func(ctx context.Context, l linkmeta.Link) {
		if copies(l) {
			run.Start(func() { verifyLoop(ctx, run, s.newSession(l)) })
		}
		if l.From != "" {
			run.Start(func() { copyBackLoop(ctx, run, s.newSession(l)) })
		}
		s.notifySource(ctx, run, l)
		syncLoop(ctx, run, s.newSession(l))
		if state := s.syncOf(l.Name); run.Ctx.Err() == nil && !s.coordinates() && state.acquire(run.Ctx) == nil {
			state.reset() // another coordinator goes on
			state.release()
		}
	})
}

// forEachLink runs work for each wanted link, and starts it again when the link changes.
func (s *Service) forEachLink(run *service.Run, wanted func(linkmeta.Link) bool, work func(context.Context, linkmeta.Link)) {
	running := map[int64]context.CancelFunc{} // by version: a request writes one link
	for ; run.Proceed(); backoff.Sleep(run.Ctx, reconcileEvery) {
		next := map[int64]context.CancelFunc{}
		for _, l := range s.view().links {
			if !wanted(l) || s.view().fenced(l) != nil {
				continue
			}
			if next[l.Version] = running[l.Version]; next[l.Version] == nil {
				ctx, cancel := context.WithCancel(run.Ctx)
				next[l.Version] = cancel
				run.Start(func() { work(ctx, l) })
			}
			delete(running, l.Version)
		}
		for _, cancel := range running {
			cancel()
		}
		running = next
	}
}

func (s *Service) control() controller.Ref { return s.Broker().Controller() }

func (s *Service) view() *view {
	v := s.cached.Load()
	if image := s.control().Image(); v == nil || v.Image != image {
		v = newView(image)
		s.cached.Store(v)
	}
	return v
}

func (s *Service) coordinates() bool { return s.Broker().Leaders.ControllerNode() == s.Broker().Node() }

// Coordinator returns the node that changes and describes links, if that is another one.
// Before the first link any node does, since the controller may be of a release without links.
func (s *Service) Coordinator() (peerhttp.Member, bool) {
	if s.running() && s.control().Image().Enabled(controller.FeatureLinks) {
		for _, m := range s.Peers.Members() {
			if m.ID == s.Broker().Leaders.ControllerNode() && !m.Self && m.Up {
				return m, true
			}
		}
	}
	return peerhttp.Member{}, false
}

func (s *Service) running() bool { return s != nil && s.jobs.isOpen() }

// leading returns the partitions of mirrors that this node leads.
func (s *Service) leading(mirrors []mirror) (refs []partition.MirrorRef) {
	for _, id := range partitionsOf(mirrors...) {
		if ref, err := s.Broker().Catalog.Partition(id); err == nil && ref.Leading() {
			refs = append(refs, partition.MirrorRef{Ref: ref, Epoch: ref.LeaderEpoch()})
		}
	}
	return refs
}

// put writes objects in order, atomically as far as they fit into one request.
func (s *Service) put(ctx context.Context, changes ...controller.ObjectChange) error {
	const requestBytes = 900 << 10
	for len(changes) > 0 {
		n, size := 1, len(changes[0].Value)
		for ; n < len(changes) && size+len(changes[n].Value) < requestBytes; n++ {
			size += len(changes[n].Name) + len(changes[n].Value)
		}
		if err := s.control().AlterObjects(ctx, changes[:n]...); err != nil {
			return err
		}
		changes = changes[n:]
	}
	return nil
}

// retry calls try until it succeeds or limit has passed, and returns its last error.
func retry(ctx context.Context, limit time.Duration, try func() error) error {
	for began := time.Now(); ; backoff.Sleep(ctx, reconcileEvery) {
		if err := try(); err == nil || ctx.Err() != nil || time.Since(began) > limit {
			return err
		}
	}
}
