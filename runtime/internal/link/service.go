package link

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/copyback"
	"github.com/sluicehq/sluice/runtime/internal/link/cutover"
	"github.com/sluicehq/sluice/runtime/internal/link/fetcher"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmem"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/standby"
	"github.com/sluicehq/sluice/runtime/internal/link/syncer"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// Errors that callers tell apart.
var (
	ErrNotFound    = errors.New("no such link")
	ErrInvalid     = finding.ErrInvalid
	ErrUnavailable = finding.ErrUnavailable
)

// Env is what links need of their node.
type Env struct {
	Broker   func() *broker.Broker // nil while there is none; the jobs get only session.BrokerServices
	Clients  *localclient.Factory
	Peers    *peerhttp.Network
	Store    *persistence.Store
	Tree     *supervise.Tree
	Log      *slog.Logger
	Standbys *standby.Standbys
	Memory   *linkmem.Budget
	// CheckStore fails if the tier shows that a primary with a lineage runs.
	CheckStore func(context.Context, lineage.Lineage) error
}

// Service runs a node's share of all links. It is safe for concurrent use.
type Service struct {
	Env
	node *session.Node
	jobs jobs

	mu       sync.Mutex
	fetchers map[string]*fetcher.Fetcher
	states   map[string]*linkState
}

// linkState is what the coordinator remembers of a link between sessions.
type linkState struct {
	sync     *syncer.State
	back     copyback.State
	lastLook cutover.Look // of the last attempt to promote; it needs the link's turn
}

// New returns a service that does nothing before Start.
func New(env Env) *Service {
	n := &session.Node{
		Clients: env.Clients, Peers: env.Peers, Log: env.Log, Memory: env.Memory,
		CheckStore: env.CheckStore, HasEdgeAgents: hasEdgeAgents,
		Broker: func() session.BrokerServices {
			b := env.Broker()
			return session.BrokerServices{Catalog: b.Catalog, Leaders: b.Leaders}
		},
	}
	return &Service{Env: env, node: n, fetchers: map[string]*fetcher.Fetcher{}, states: map[string]*linkState{}}
}

func hasEdgeAgents(topology string) bool {
	release, err := fleet.ReleaseOf(topology)
	return err == nil && len(release.Agents) > 0
}

func (s *Service) stateOf(link string) *linkState {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.states[link] == nil {
		s.states[link] = &linkState{sync: syncer.NewState()}
	}
	return s.states[link]
}

// Start accepts operations, and spawns the actors once the cluster uses links.
func (s *Service) Start() (stop func()) {
	if s.Broker() == nil {
		return nil
	}
	lifetime, cancel := context.WithCancel(context.Background())
	s.jobs.open(lifetime)
	used, use := context.WithCancel(lifetime)
	unwatch := s.node.Control().Watch(func(image *controller.Image) {
		if image.Uses(controller.Links) {
			use()
		}
	})
	var actors task.Group
	for _, actor := range []*supervise.Service{supervise.NewService(fetcherActor, s.runFetchers), supervise.NewService(syncActor, s.runSyncs)} {
		actors.Start(func() {
			if <-used.Done(); lifetime.Err() != nil {
				return
			}
			if err := actor.Start(s.Tree, nil); err != nil {
				s.Log.Error("cannot run links; restart the node", "err", err)
			}
			<-lifetime.Done()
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

func (s *Service) runFetchers(run *supervise.Run) {
	s.forEachLink(run, copies, func(ctx context.Context, l linkmeta.Link) {
		f := fetcher.New(s.node, l, run)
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
		f.Run(ctx)
	})
}

func (s *Service) runSyncs(run *supervise.Run) {
	s.forEachLink(run, func(linkmeta.Link) bool { return s.node.Coordinates() }, func(ctx context.Context, l linkmeta.Link) {
		state := s.stateOf(l.Name)
		if copies(l) {
			throttle := func(ctx context.Context, bytes int) { s.fetcherOf(l.Name).Throttle(ctx, bytes) }
			run.Start(func() { syncer.VerifyLoop(ctx, run, session.New(s.node, l), throttle) })
		}
		if l.From != "" {
			run.Start(func() { copyback.Loop(ctx, run, session.New(s.node, l), &state.back) })
		}
		standby.Notifier{Node: s.node, Standbys: s.Standbys, IsAhead: state.sync.IsAhead}.Start(ctx, run, l)
		syncer.Loop(ctx, run, &syncer.Turn{Session: session.New(s.node, l), State: state.sync}, finishOperations)
		if run.Ctx.Err() == nil && !s.node.Coordinates() && state.sync.Acquire(run.Ctx) == nil {
			state.sync.Reset() // another coordinator goes on
			state.sync.Release()
		}
	})
}

// finishOperations begins each sync pass with what operations have left to it.
func finishOperations(ctx context.Context, s *syncer.Turn) {
	_, obsolete := session.Recorded(s.View(), s.Link.Name)
	if s.Link.State != linkapi.Rehearsing {
		obsolete = append(obsolete, standby.SavepointParts(s.Session)...)
	}
	s.Fail("", s.Put(ctx, session.Deletions(obsolete)...))
	s.Fail("", cutover.Advance(ctx, s))
	s.Fail("", copyback.RecordCompaction(ctx, s.Session))
}

// forEachLink runs work for each wanted link, and starts it again when the link changes.
func (s *Service) forEachLink(run *supervise.Run, wanted func(linkmeta.Link) bool, work func(context.Context, linkmeta.Link)) {
	running := map[int64]context.CancelFunc{} // by version: a request writes one link
	for ; run.Proceed(); backoff.Sleep(run.Ctx, cluster.PollEvery) {
		next := map[int64]context.CancelFunc{}
		for _, l := range s.node.View().Links {
			if !wanted(l) || s.node.View().Fenced(l) != nil {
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

// Coordinator returns the node that changes and describes links, if that is another one.
// Before the first link any node does, since the controller may be of a release without links.
func (s *Service) Coordinator() (peerhttp.Member, bool) {
	if s.running() && s.node.Control().Image().Uses(controller.Links) {
		for _, m := range s.Peers.Members() {
			if m.ID == s.Broker().Leaders.ControllerNode() && !m.Self && m.Up {
				return m, true
			}
		}
	}
	return peerhttp.Member{}, false
}

func (s *Service) running() bool { return s != nil && s.jobs.isOpen() }

// CheckSuccessorGone fails if the standby that has fenced this cluster is running.
func (s *Service) CheckSuccessorGone(ctx context.Context) error {
	return standby.CheckSuccessorGone(ctx, s.node)
}
