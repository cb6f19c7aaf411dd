package adminserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/clusterstate"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/fleet/edge"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
	"github.com/sluicehq/sluice/runtime/internal/verdict"
	"github.com/sluicehq/sluice/topologies"
)

const fleetPath = "/api/v1/fleet"

// fleetAPI is the admin API's part in a fleet, on a node or on a host.
type fleetAPI struct {
	service     *fleet.Service // may be nil
	host        *edge.Config   // nil on a node
	deployments *deploy.Deployments
	peers       *peerhttp.Network
	closing     context.Context
}

func (s *Server) fleet() fleetAPI {
	return fleetAPI{s.o.Fleet, s.o.EdgeHost, s.o.Deployments, s.o.Peers, s.closing}
}

func (f fleetAPI) routes() []route {
	return []route{
		{"GET " + fleetPath, httpauth.Reader, noACL, f.view},
		{"POST " + fleetPath + "/remove", httpauth.Admin, noACL, f.change((*fleet.Service).Remove)},
		{"GET " + fleetPath + "/tokens", httpauth.Admin, noACL, f.tokens},
		{"POST " + fleetPath + "/token/create", httpauth.Admin, toCreateJoinToken, f.createToken},
		{"POST " + fleetPath + "/token/expire", httpauth.Admin, noACL, f.change((*fleet.Service).ExpireToken)},
		{"POST " + fleetPath + "/token/revoke", httpauth.Admin, noACL, f.change((*fleet.Service).RevokeToken)},
	}
}

// available refuses the request on an agent, and on a node that does not know the hosts yet.
func (f fleetAPI) available(w http.ResponseWriter) bool {
	err := fmt.Errorf("%w: an agent has no fleet; ask a node of the cluster", admin.ErrNotFound)
	if f.service != nil {
		err = f.service.Ready()
	}
	if err != nil {
		conclude(w, nil, err)
	}
	return err == nil
}

func (f fleetAPI) view(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	switch selector, err := topologies.ParseSelector(query.Get("selector")); {
	case err != nil:
		refuse(w, http.StatusBadRequest, err)
	case f.service == nil:
		answer(w, http.StatusOK, admin.Fleet{Hosts: []admin.FleetHost{}, Rollouts: []admin.FleetRollout{}})
	case f.available(w):
		answer(w, http.StatusOK, f.service.View(r.Context(), fleet.Query{Name: query.Get("name"), Topology: query.Get("topology"), Selector: selector}).Fleet)
	}
}

func (f fleetAPI) tokens(w http.ResponseWriter, _ *http.Request) {
	if f.available(w) {
		answer(w, http.StatusOK, f.service.Tokens())
	}
}

func (f fleetAPI) createToken(w http.ResponseWriter, r *http.Request) {
	var q admin.JoinTokenRequest
	if read(w, r, &q) && f.available(w) {
		token, err := f.service.CreateToken(r.Context(), q, string(callerOf(w).Principal))
		conclude(w, token, err)
	}
}

func (f fleetAPI) change(do func(*fleet.Service, context.Context, string) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var n admin.Named
		if !read(w, r, &n) {
			return
		}
		if token, err := fleet.ParseToken(n.Name); err == nil { // keep its secret out of the audit log
			n.Name = token.ID
		}
		if f.available(w) {
			conclude(w, struct{}{}, do(f.service, r.Context(), n.Name))
		}
	}
}

// withChange tells the fleet who changes a topology, and in which stages.
func withChange(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		query := r.URL.Query()
		strategy, err := fleet.ParseStrategy(query.Get("rollout"), query.Get("soak"), query.Get("wait"))
		if err == nil {
			strategy.Budget, err = verdict.ParseBudget(query.Get("failureBudget"))
		}
		if err != nil {
			refuse(w, http.StatusBadRequest, err)
			return
		}
		next(w, r.WithContext(fleet.WithChange(r.Context(), &fleet.Change{Author: string(callerOf(w).Principal), Strategy: &strategy, Staged: query.Get("rollout") != ""})))
	}
}

func (f fleetAPI) plan(ctx context.Context, d deploy.Definition) (*admin.HostPlan, error) {
	if f.service == nil || !f.service.Enabled() {
		return nil, nil
	}
	name, text, err := f.deployments.Stored(d)
	if err != nil {
		return nil, err
	}
	p, err := f.service.Plan(name, text)
	if p == nil || err != nil {
		return nil, err
	}
	return p, f.service.Precheck(ctx, p, name, text)
}

func (f fleetAPI) changed(r *http.Request) *admin.HostPlan {
	if f.service == nil {
		return nil
	}
	return f.service.Changed(r.Context())
}

// forwardable has the host that ?node= names answer a route. A node of that name comes first.
func (f fleetAPI) forwardable(to route) route {
	if local := to.handler; f.service != nil && to.role != httpauth.Open {
		to.handler = func(w http.ResponseWriter, r *http.Request) {
			if name := r.URL.Query().Get("node"); name != "" && f.service.Has(name) {
				if _, err := f.peers.Find(name); err != nil {
					forward(f.closing, w, r, name, func(ctx context.Context, q peerhttp.Request) (*http.Response, error) {
						return f.service.Do(ctx, name, q)
					})
					return
				}
			}
			local(w, r)
		}
	}
	return to
}

// hostRoutes are all that a cluster may ask of an edge host. A deployment or a backup would bypass its owner's policy.
var hostRoutes = regexp.MustCompile(`^/(metrics|api/v1/(status|overview|history|topologies|topology/list|(actors?|tap|dlq|debug|component)(/[a-z]+)?))$`)

func (f fleetAPI) forPeers(api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch caller, _ := httpauth.ForwardedCaller(r); {
		case f.host != nil && !f.host.Local && caller.Principal == peerhttp.AsNode.Principal && r.URL.Path == fleet.PrecheckPath:
			edge.ServePrecheck(w, r, f.host.Name, f.deployments)
		case f.host != nil && (!hostRoutes.MatchString(r.URL.Path) || f.host.Local && r.Method != http.MethodGet && !strings.HasPrefix(r.URL.Path, "/api/v1/tap/")):
			refuse(w, http.StatusForbidden, errors.New("an edge host does not serve this to its cluster; run the command on the host"))
		case f.service != nil && caller.Principal == peerhttp.AsNode.Principal && strings.HasPrefix(r.URL.Path, fleet.PeerPath):
			f.service.ServeHTTP(w, r)
		default:
			api.ServeHTTP(w, r)
		}
	})
}

// HostReport describes the node to the cluster that it has joined as an edge host.
func (s *Server) HostReport() fleet.Report {
	status := s.o.Reporter.BriefStatus()
	status.Deployed = s.o.Deployments.List()
	local := localState(status, s.o.Reporter.Details())
	r := clusterstate.HostReport(local)
	addHostStats(&r, status, local.Node)
	for _, q := range status.DeadLetterQueues {
		r.DeadLetters += q.Letters
	}
	return r
}

// HostSnapshot is what an edge host checks a deployment against.
func (s *Server) HostSnapshot() verdict.Snapshot { return snapshotOf(s.o.Reporter.BriefStatus()) }

// fleetAddress is what a host passes to --join to reach this node; "" without --fleet. b may be nil.
func (s *Server) fleetAddress(b *broker.Broker) string {
	var advertised string
	if b != nil {
		self, _ := b.Catalog.Controller().Image().Broker(b.Catalog.Node())
		advertised = self.Host
	}
	machine, _ := os.Hostname() // dialable skips an empty name
	return dialable(s.Addresses()[fleet.Listener], advertised, machine)
}

// dialable replaces the host of a listener on all interfaces by the first of names that
// another machine could use.
func dialable(bound string, names ...string) string {
	host, port, err := net.SplitHostPort(bound)
	if err != nil || host != "" && !net.ParseIP(host).IsUnspecified() {
		return bound
	}
	for _, name := range names {
		if ip := net.ParseIP(name); name != "" && name != "localhost" && !ip.IsLoopback() && !ip.IsUnspecified() {
			return net.JoinHostPort(name, port)
		}
	}
	return net.JoinHostPort("localhost", port)
}
