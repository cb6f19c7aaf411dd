// Package fleet is the cluster's side of edge agents: join tokens, the port that hosts dial,
// their reports, and staged rollouts. Package edge is the host's side, and
// docs/internals/fleet.md describes the protocol between them.
package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/inprocess"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/topologies"
)

// Listener names the port for hosts in the audit log.
const Listener = "fleet"

// Node is what the fleet needs of the node that it runs on.
type Node struct {
	Name, Version string
	Log           *slog.Logger
	Audit         *audit.Log // may be nil
	Peers         *peerhttp.Network
	Tree          *supervise.Tree
	// Broker fails until the node serves.
	Broker func() (*broker.Broker, error)
	// Current reports whether the node hears from the controller, and so would learn of a revocation.
	Current func() bool
	// Topic finds a topic, if the ACLs let the client write to it.
	Topic func(ctx context.Context, client inprocess.Identity, name string) (producer.Topic, error)
	// CheckWrite says why Topic would fail, and changes nothing. declared says that the topic is about to be created.
	CheckWrite func(client inprocess.Identity, topic string, declared bool) error
	// CheckBatch validates a batch as Produce does, and returns how long quotas delay the answer.
	CheckBatch func(principal, topic string, b record.Batch, config *partition.Config) (time.Duration, error)
	// Schema asks the built-in schema registry for a path.
	Schema func(ctx context.Context, principal, host, path string) schema.Relayed
}

// brokerServices are what the fleet uses of a broker.
type brokerServices struct {
	catalog *broker.Catalog
	leaders *broker.Leaders
	target  func(partition.ID) (producer.Target, error) // to write to, whichever node leads it
}

func (n *Node) brokerServices() (brokerServices, error) {
	b, err := n.Broker()
	if err != nil {
		return brokerServices{}, err
	}
	return brokerServices{b.Catalog, b.Leaders, b.Appender.Target}, nil
}

// Service is the fleet on one node. A node without a port for hosts still shows and steers them.
type Service struct {
	*Registry
	deployments *deploy.Deployments
	gateway     *gateway
	loops       Loops
}

// New returns a service that does nothing until Start.
func New(n Node, deployments *deploy.Deployments) *Service {
	r := newRegistry(n)
	return &Service{Registry: r, deployments: deployments, gateway: newGateway(r)}
}

// Start drives rollouts, and serves hosts on addr unless that is empty. It returns the bound address.
func (s *Service) Start(addr string) (bound string, err error) {
	if addr != "" {
		if bound, err = s.gateway.port.listen(addr); err != nil {
			return "", fmt.Errorf("--fleet %s: %w", addr, err)
		}
		err = errors.Join(
			s.loops.Start(s.node.Tree, "fleet-sessions", Every(sweepEvery, s.gateway.sweep)),
			s.loops.Start(s.node.Tree, "fleet-stops", Every(recordStopsEvery, s.gateway.recordStops)),
		)
	}
	return bound, errors.Join(err, s.loops.Start(s.node.Tree, "fleet-coordinator", s.coordinate))
}

// Close disconnects the hosts, which turn to other nodes.
func (s *Service) Close() {
	s.gateway.cancel()
	s.loops.Stop()
	s.gateway.close()
}

// Plan says which hosts change if a topology gets this stored definition. It is nil if the
// topology has nothing to do with hosts.
func (s *Service) Plan(topology, stored string) (*admin.HostPlan, error) {
	return s.plan(s.image(), topology, stored)
}

func (s *Service) plan(image *controller.Image, topology, stored string) (*admin.HostPlan, error) {
	var from Release
	if r := s.rollouts.get(image, topology).value; r != nil {
		from = r.Stable
	}
	to, err := ReleaseOf(stored)
	if err != nil || len(from.Agents)+len(to.Agents) == 0 {
		return nil, err
	}
	return new(planHosts(s.hosts.all(image), from, to)), nil
}

// Changed is Plan for the version that the Change in ctx has stored, with the rollout to follow.
func (s *Service) Changed(ctx context.Context) *admin.HostPlan {
	c, ok := ctx.Value(changeKey{}).(*Change)
	if !ok || c.stored == nil {
		return nil
	}
	d := c.stored
	p, _ := s.plan(c.before, d.Name, d.Text) // it was checked before it was stored
	// An unchanged definition makes no version, and the undo of a failed rollout has no rollout.
	if r := s.rollouts.get(c.before, d.Name).value; p != nil && (r == nil || r.Seen != d.Version || r.Version == d.Version) {
		p.Version = d.Version
	}
	if p != nil {
		s.checkACLs(p, s.hostsOf(ctx, p), d.Text)
	}
	if begun, err := s.redeploy(ctx, c); err != nil {
		s.node.Log.Warn("cannot begin a rollout to the hosts that are ahead; deploy again", "topology", d.Name, "err", err)
	} else if begun && p != nil {
		p.Version = d.Version
	}
	return p
}

// PeerPath begins the paths that ServeHTTP answers, for other nodes only.
const PeerPath = "/cluster/fleet/"

func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var answer any
	switch query := r.URL.Query(); strings.TrimPrefix(r.URL.Path, PeerPath) {
	case "hosts":
		seen := s.gateway.sessions.observe()
		seen.Refused = s.gateway.refusals.list(seen.Now)
		answer = seen
	case recordsRemovals:
		answer = true
	case "instances":
		answer = s.localInstances(query.Get("topology"), query.Get("agent"))
	case "connected":
		answer = s.gateway.sessions.connected(query.Get("host")) != nil
	case "claims":
		var claims []claim
		if err := json.NewDecoder(r.Body).Decode(&claims); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		answer = s.gateway.resolveClaims(claims)
	case "prechecks":
		var q prechecks
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		answer = s.gateway.precheckAll(r.Context(), q)
	default:
		http.NotFound(w, r)
		return
	}
	_, _ = w.Write(encode(answer)) // the node that asked notices
}

func askNodes[T any](ctx context.Context, peers *peerhttp.Network, limit time.Duration, what string, query url.Values) []peerhttp.Reply[T] {
	return peerhttp.AskAll[T](ctx, peers, limit, peerhttp.Request{Caller: peerhttp.AsNode, Path: PeerPath + what + "?" + query.Encode()})
}

// Do sends an admin API request to a host, through the node that it is connected to.
func (s *Service) Do(ctx context.Context, host string, q peerhttp.Request) (*http.Response, error) {
	if session := s.gateway.sessions.connected(host); session != nil {
		return s.gateway.do(ctx, session, q)
	}
	if q.Caller.Via == "" {
		for _, reply := range askNodes[bool](ctx, s.node.Peers, observeTimeout, "connected", url.Values{"host": {host}}) {
			if reply.Value {
				return s.node.Peers.Do(ctx, reply.Node, q)
			}
		}
	}
	return nil, fmt.Errorf("host %s is %w: it is not connected; see sluice fleet describe %[1]s", host, peerhttp.ErrUnreachable)
}

// Query chooses hosts. The zero value chooses all.
type Query struct {
	Name, Topology string
	Selector       topologies.Selector
}

// View joins the metadata with what all nodes have heard from their hosts.
func (s *Service) View(ctx context.Context, q Query) View {
	image, now := s.image(), time.Now()
	hosts, rollouts := s.hosts.all(image), s.rollouts.all(image)
	f := View{Fleet: admin.Fleet{Hosts: make([]admin.FleetHost, 0, len(hosts)), Rollouts: []admin.FleetRollout{}, Topics: map[string]int64{}}}
	var seen observation
	if len(hosts)+len(image.Objects(s.tokens.kind)) > 0 {
		seen = s.observer.gather(ctx, hosts)
	}
	passive := s.standing().passive
	for _, h := range seen.refused {
		if passive == nil && seen.hosts[h.Name].State != admin.HostConnected && (q.Name == "" || q.Name == h.Name) {
			f.Refused = append(f.Refused, h)
		}
	}
	sums := agentSums{}
	sums.add(seen.agents)
	for _, stored := range hosts {
		h := seen.hosts[stored.name]
		h.Ephemeral = s.ephemeral(image, stored.value)
		completeHost(&h, stored, s.observer.started, now)
		if s.revoked(image, stored.value) {
			h.Health, h.Reason = Error, "its join token is revoked; give it a new one, or remove the host"
		}
		if passive != nil { // it is right for the host to be elsewhere
			h.State, h.Health, h.Reason = admin.HostDisconnected, OK, passive.Error()
		} else if h.State != admin.HostConnected && !h.Stopping {
			assigned, _ := assignments(rollouts, h.Name, stored.value)
			sums.addAway(&h, assigned)
		}
		f.Hosts = append(f.Hosts, h)
	}
	f.Agents, f.Unreachable = sums.sorted(), seen.unreachable
	slices.SortStableFunc(f.Hosts, func(a, b admin.FleetHost) int { return rank(b.Health) - rank(a.Health) })
	for _, r := range rollouts {
		if shown := r.value.FleetRollout; q.Topology == "" || q.Topology == r.name {
			if shown.State == Running {
				p := r.value.look(f.Hosts)
				p.settle(r.value.Strategy.Budget)
				countProgress(&shown, p)
			} else if shown.State == Done && r.value.Strategy.Timeout == 0 {
				p := r.value.lookBack(f.Hosts)
				countProgress(&shown, p)
				shown.Reason = p.rejected
			}
			shown.Filtered = max(shown.Filtered, r.value.filteredOn(f.Hosts)) // some hosts follow after its end
			f.Rollouts = append(f.Rollouts, shown)
		}
	}
	wanted := s.rollouts.get(image, q.Topology).value
	f.Hosts = slices.DeleteFunc(f.Hosts, func(h admin.FleetHost) bool {
		has := q.Topology == "" || h.Topology(q.Topology).Name != "" || wanted != nil && len(wanted.assignment(h.Name, storedOf(&h)).Agents) > 0
		return q.Name != "" && q.Name != h.Name || !q.Selector.Matches(h.Labels) || !has
	})
	if q.Name == "" && q.Topology == "" && len(q.Selector) == 0 {
		f.Removed = s.removedHosts(image)
	}
	f.sum()
	return f
}

// View is a Fleet with what only the overview needs.
type View struct {
	admin.Fleet
	// Agents are those of all hosts, summed by definition.
	Agents []Agent `json:"-"`
}

// The values of FleetHost.Health.
const (
	OK      = "ok"
	Warning = "warning"
	Error   = "error"
)

func rank(health string) int { return slices.Index([]string{OK, Warning, Error}, health) }

// The states of a rollout.
const (
	Running     = "running"
	Done        = "done"
	RollingBack = "rolling-back"
	RolledBack  = "rolled-back"
)

// Loops are the fleet's actors on a node or a host. Stop comes after the last Start.
type Loops []*supervise.Service

// Start runs work as an actor at the top of the tree.
func (l *Loops) Start(tree *supervise.Tree, name string, work func(*supervise.Run)) error {
	loop := supervise.NewService(name, work)
	*l = append(*l, loop)
	return loop.Start(tree, nil)
}

// Stop cancels all loops before it waits for any: one may be waiting for another.
func (l *Loops) Stop() {
	for _, loop := range *l {
		loop.Cancel()
	}
	for _, loop := range *l {
		loop.Stop()
	}
}

// Every returns work that calls pass after each interval. Only Stop cancels a pass, and a kill
// does not: the pass may be changing a deployment.
func Every(interval time.Duration, pass func(context.Context)) func(*supervise.Run) {
	return func(run *supervise.Run) {
		for backoff.Sleep(run.Ctx, interval) && run.Proceed() {
			pass(run.Lifetime)
		}
	}
}
