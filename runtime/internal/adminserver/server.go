// Package adminserver serves a node's HTTP API, whose types and client are in runtime/admin, with
// the console, metrics, health, and Flume's own monitoring.
package adminserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/internal/socketpath"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/clusterstate"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/groups"
	"github.com/sluicehq/sluice/runtime/internal/balance"
	"github.com/sluicehq/sluice/runtime/internal/diagnostics"
	"github.com/sluicehq/sluice/runtime/internal/dlq"
	"github.com/sluicehq/sluice/runtime/internal/faults"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/fleet/edge"
	"github.com/sluicehq/sluice/runtime/internal/link"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
	"github.com/sluicehq/sluice/runtime/internal/tier"
)

// Reporter tells how a node is.
type Reporter interface {
	// Status is a snapshot. It does not block on an actor that is busy.
	Status() admin.Status
	// BriefStatus is Status without topics and partitions, which are most of its cost.
	BriefStatus() admin.Status
	// Details is what the overview needs besides the status.
	Details() nodestats.Details
	// Traffic is what the node exchanges with others. It may ask them, until ctx ends.
	Traffic(ctx context.Context) nodestats.Traffic
	// Problems are for /livez, and must not wait for the disk.
	Problems() []health.Problem
}

// Actors shows and disturbs a node's supervision tree.
type Actors interface {
	// ActorTree is the supervision tree.
	ActorTree() admin.ActorNode
	// InspectActor is the part of the tree at path ("agent/a1/sink/k1").
	InspectActor(path string) (admin.ActorNode, error)
	// RestartActor and KillActor end an actor's run: as a failure that its
	// supervisor heals. They answer ErrNoChaos unless the node allows them.
	RestartActor(path string) error
	KillActor(path string) error
}

// Options are the parts of a node that a Server shows and steers, and its settings.
type Options struct {
	// The fields from here to Chaos are required.
	Reporter Reporter
	Actors   Actors
	Cluster  Clustered
	// Broker returns nil while the node has none.
	Broker func() *broker.Broker
	Peers  *peerhttp.Network
	Chaos  *faults.Cluster

	// AllowChaos says that the node lets its actors be killed, and faults be injected.
	AllowChaos bool
	// DeadLetters is nil on a node that keeps none.
	DeadLetters *dlq.Service
	// Deployments are the definitions that run on the node.
	Deployments *deploy.Deployments
	Log         *slog.Logger
	// Insecure allows listeners beyond this machine.
	Insecure bool
	// Hosts are further names under which the node may be asked.
	Hosts []string
	// Backup writes a backup of the node. Without it none is served.
	Backup func(context.Context, io.Writer) error
	// Diagnostics are for debug bundles. Without them neither settings nor the log are served.
	Diagnostics *diagnostics.Node
	// Authorizer is the node's; nil if it checks no ACLs.
	Authorizer *acl.Authorizer
	// Access says who may do what. Nil means the rules of a node without users.
	Access *httpauth.Guard
	// Kafka makes the clients of the routes for topics and groups; nil without a broker.
	Kafka *localclient.Factory
	// Metadata returns the cluster's current metadata. Without it no inventory is served.
	Metadata func(context.Context) (*controller.Image, error)
	// Links mirrors other clusters; nil offers none.
	Links *link.Service
	// Balancer evens out bytes and traffic. Without it only counts are balanced.
	Balancer *balance.Service
	// Agent finds a running agent of the node. Without it no component can be paused.
	Agent func(name string) (*agent.Agent, bool)
	// Taps samples the events of the node's agents; nil offers none.
	Taps *tap.Hub
	// Tier is the node's tiered storage; nil without one.
	Tier *tier.Service
	// Schemas may be zero: records are then shown as bytes.
	Schemas Schemas
	// PartitionMetrics says whether /metrics has series for each partition: on, off, or else in small clusters.
	PartitionMetrics string
	// JMXExporterMetrics adds series under the names of a Kafka broker's.
	JMXExporterMetrics bool
	// Fleet has the cluster's edge hosts; nil on an agent.
	Fleet *fleet.Service
	// EdgeHost limits what a cluster that the node has joined may ask of it.
	EdgeHost *edge.Config

	// ServerProperties is nil unless the node has Kafka's file or variables.
	ServerProperties *config.ServerProperties
}

// Server answers the admin API.
type Server struct {
	o       Options
	handler http.Handler
	chaos   chaosAPI
	// state is the whole cluster, for all routes that list its topics, groups or nodes.
	state      *clusterstate.Collector
	actorCache actorCache
	lags       groups.History
	figures    *clusterstate.Recorder
	servers    []*http.Server
	socket     string
	// closing ends when Close is called, and with it a backup that is being sent.
	closing    context.Context
	beginClose context.CancelFunc

	mu    sync.Mutex
	addrs map[string]string // what listens where, for Status
}

// New makes a server. It does not listen yet.
func New(o Options) *Server {
	if o.Access == nil {
		o.Access = &httpauth.Guard{}
	}
	s := &Server{o: o, chaos: chaosAPI{o.Chaos}, addrs: map[string]string{}}
	s.state, s.figures = newCollector(s), clusterstate.NewRecorder()
	s.closing, s.beginClose = context.WithCancel(context.Background())
	if o.Kafka != nil || o.Agent != nil {
		task.Keep(s.closing.Done(), task.Logged(o.Log, "history"), historyAPI{s}.record)
	}
	s.handler = s.guard(s.routes())
	s.o.Peers.Serve(s.fleet().forPeers(s.peerRoutes()), cmp.Or(o.Log, slog.Default()))
	s.chaos.servePeers(s.checked, cmp.Or(o.Log, slog.Default()))
	return s
}

// Announce makes addr part of the node's status, as the address of what.
func (s *Server) Announce(what, addr string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addrs[what] = addr
}

// Addresses says what listens where.
func (s *Server) Addresses() map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.addrs)
}

// Handler is the API without a listener. It takes every caller for an admin: the program
// that serves it decides who may reach it.
func (s *Server) Handler() http.Handler { return httpauth.Trusted(s.handler) }

// toItsEnd has a change go on when its client goes away, or its connection has been
// read for long enough: what memory channels hold is delivered meanwhile. Every step
// of a change has its own limit.
func toItsEnd(fn http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		fn(w, r.WithContext(context.WithoutCancel(r.Context())))
	}
}

// loopbackOnly keeps fn, which tells much about the process, from other machines.
func loopbackOnly(fn http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		host, _, err := net.SplitHostPort(r.RemoteAddr)
		ip := net.ParseIP(host)
		if !isLocal(r) && (err != nil || ip == nil || !ip.IsLoopback()) {
			refuse(w, http.StatusForbidden, errors.New("profiles are for this machine only"))
			return
		}
		if callerOf(w).Unchecked {
			refuse(w, http.StatusForbidden, errors.New("profiles are for the node's user and root only"))
			return
		}
		fn(w, r)
	}
}

// ListenTCP serves on addr, whose port may be 0, and returns what it took.
func (s *Server) ListenTCP(addr string) (net.Addr, error) {
	if err := config.CheckBind("--http", addr, s.mayBePublic()); err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("--http: %w", err)
	}
	s.serve(s.o.Access.Listen(l), s.handler, httpauth.ConnContext)
	s.Announce("http", l.Addr().String())
	return l.Addr(), nil
}

// ListenUnix serves on a socket in dir that only its owner may use. The caller
// holds the lock of dir, so a socket that is already there is a left-over.
func (s *Server) ListenUnix(dir string) error {
	// Made where nobody else can reach it and moved once its mode is right, so
	// there is no moment in which others may connect.
	private, err := os.MkdirTemp(dir, ".admin-")
	if err != nil {
		return fmt.Errorf("admin socket: %w", err)
	}
	defer os.RemoveAll(private)
	made := filepath.Join(private, admin.SocketName)
	short, done, err := socketpath.Short(made)
	if err != nil {
		return fmt.Errorf("admin socket: %w", err)
	}
	l, err := net.Listen("unix", short)
	done()
	if err != nil {
		return fmt.Errorf("admin socket: %w", err)
	}
	l.(*net.UnixListener).SetUnlinkOnClose(false)
	path := filepath.Join(dir, admin.SocketName)
	if err := errors.Join(os.Chmod(made, 0o600), os.Rename(made, path)); err != nil {
		l.Close()
		return fmt.Errorf("admin socket: %w", err)
	}
	s.socket = path
	s.Announce("socket", path)
	s.serve(l, s.handler, withLocal)
	return nil
}

func (s *Server) serve(l net.Listener, handler http.Handler, mark func(context.Context, net.Conn) context.Context) {
	h := &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       30 * time.Second,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    64 << 10,
		ConnContext:       mark,
		ErrorLog:          slog.NewLogLogger(s.o.Log.Handler(), slog.LevelDebug),
	}
	s.servers = append(s.servers, h)
	task.Go(task.Logged(s.o.Log, "admin API listener"), func() {
		if err := h.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			s.o.Log.Error("admin API listener failed", "addr", l.Addr().String(), "err", err)
		}
	})
}

// shutDown closes the connections that outlast ctx. That fails their requests, and not the node's stop.
func shutDown(ctx context.Context, h *http.Server) error {
	if err := h.Shutdown(ctx); err == nil || ctx.Err() == nil {
		return err
	}
	return h.Close()
}

// Close ends all listeners; requests on their way end until ctx does.
func (s *Server) Close(ctx context.Context) error {
	s.beginClose()
	errs := []error{s.o.Peers.Close(), s.chaos.cluster.Peers.Close()}
	for _, h := range s.servers {
		errs = append(errs, shutDown(ctx, h))
	}
	if s.socket != "" {
		if err := os.Remove(s.socket); err != nil && !errors.Is(err, os.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
