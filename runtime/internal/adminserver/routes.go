package adminserver

import (
	_ "embed"
	"fmt"
	"net/http"
	"net/http/pprof"
	"slices"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/clusterstate"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/console"
	"github.com/sluicehq/sluice/runtime/internal/balance"
	"github.com/sluicehq/sluice/runtime/internal/dlq"
	linksession "github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
)

type route struct {
	pattern string        // as http.ServeMux takes it
	role    httpauth.Role // the least that a caller needs
	needs   needs         // and its ACLs; see route_acls.go
	handler http.HandlerFunc
}

// table lists every route. Each needs a description in reference_routes_test.go, from
// which docs/reference/http-api.md, openapi.json and the console's types are generated.
func (s *Server) table() []route {
	return slices.Concat([]route{
		{"GET /livez", httpauth.Open, noACL, s.livez},
		{"GET /readyz", httpauth.Open, noACL, s.readyz},
		{"GET /readyz/broker", httpauth.Open, noACL, (&brokerProbe{status: s.o.Reporter.Status, cluster: s.o.Cluster.Cluster}).serve},
		{"GET /metrics", httpauth.Reader, monitoring, s.metrics().ServeHTTP},
		{"GET /api/v1/openapi.json", httpauth.Reader, noACL, serveOpenAPI},
		{"GET /api/v1/session", httpauth.Open, noACL, s.session},
		{"POST /api/v1/login", httpauth.Open, noACL, s.login},
		{"POST /api/v1/logout", httpauth.Open, noACL, s.logout},
		{"GET /api/v1/status", httpauth.Reader, monitoring, s.status},
		{"GET /api/v1/overview", httpauth.Reader, toSeeOverview, s.overview},
		{"GET /api/v1/topologies", httpauth.Reader, monitoring, s.topologies},
		{"POST /api/v1/plan", httpauth.Admin, toPlan, withBody(s.plan, concludeAuthorized)},
		{"POST /api/v1/deploy", httpauth.Admin, toDeploy, toItsEnd(withChange(s.deploy))},
		{"POST /api/v1/undeploy", httpauth.Admin, noACL, toItsEnd(withChange(command(s.undeploy)))},
		{"POST /api/v1/scale/sink", httpauth.Admin, noACL, toItsEnd(command(s.scaleSink))},
		{"POST /api/v1/topology/rollback", httpauth.Admin, toDeploy, toItsEnd(withChange(s.rollback))},
		{"POST /api/v1/topology/rollback/plan", httpauth.Admin, toPlanRollback, withBody(s.editing().planRollback, concludeAuthorized)},
		{"GET /api/v1/topology/history", httpauth.Reader, noACL, s.history},
		{"GET " + topologyFailuresPath, httpauth.Reader, monitoring, s.topologyFailures},
		{"GET /api/v1/topology/list", httpauth.Reader, monitoring, s.editing().list},
		// Not for readers, even masked: a secret under an unusual name would get through.
		{"GET /api/v1/topology/definition", httpauth.Admin, noACL, s.editing().definition},
		{"GET /api/v1/topology/examples", httpauth.Reader, noACL, serveExamples},
		{"GET /api/v1/tap/components", httpauth.Reader, noACL, s.taps().components},
		{"POST /api/v1/tap/open", httpauth.Admin, toOpenTap, withBody(s.taps().open, concludeTap)},
		{tapPoll, httpauth.Admin, toPollTap, s.taps().events},
		{"POST /api/v1/tap/close", httpauth.Admin, noACL, command(s.taps().close)},
		{"POST /api/v1/reload", httpauth.Admin, noACL, toItsEnd(withBody(s.reload, conclude))},
		{"GET /api/v1/actors", httpauth.Reader, monitoring, s.actors},
		{"GET /api/v1/actors/list", httpauth.Reader, monitoring, s.actorList},
		{"GET /api/v1/actor", httpauth.Reader, monitoring, s.actor},
		{"POST /api/v1/actor/restart", httpauth.Admin, noACL, disturb(s.o.Actors.RestartActor)},
		{"POST /api/v1/actor/kill", httpauth.Admin, noACL, disturb(s.o.Actors.KillActor)},
		{"GET " + dlqPath, httpauth.Reader, monitoring, s.dlqQueues},
		{"GET " + dlqPath + "/letters", httpauth.Admin, toReadLetters, s.dlqLetters},
		{"GET " + dlqPath + "/letter", httpauth.Admin, toReadLetters, s.dlqLetter},
		{"POST " + dlqPath + "/edit", httpauth.Admin, toEditLetter, s.dlqEdit},
		{"POST " + dlqPath + "/redrive", httpauth.Admin, toRedrive, s.dlqRedrive},
		{"POST " + dlqPath + "/purge", httpauth.Admin, toPurge, s.dlqPurge},
		{"GET " + dlqPath + "/job", httpauth.Reader, monitoring, s.dlqJob},
		{"POST " + dlqPath + "/cancel", httpauth.Admin, noACL, s.dlqCancel},
		{"GET /api/v1/acl/check", httpauth.Reader, toCheckACL, s.checkACL},
		{"GET /api/v1/cluster", httpauth.Reader, monitoring, s.cluster},
		{"GET " + quorumPath, httpauth.Reader, toDescribeQuorum, s.clusterQuorum},
		// Not for readers: a digest confirms a guess at a secret.
		{"GET " + inventoryPath, httpauth.Admin, toTakeInventory, s.clusterInventory},
		{"POST /api/v1/cluster/drain", httpauth.Admin, toReassign, command(s.drain)},
		{"POST /api/v1/cluster/move", httpauth.Admin, toReassign, command(s.o.Cluster.Move)},
		{"POST /api/v1/cluster/balance", httpauth.Admin, toBalanceCounts, withBody(s.clusterBalance, conclude)},
		{"POST /api/v1/cluster/throttle", httpauth.Admin, toThrottle, command(balanceAPI{s}.throttle)},
		{"POST /api/v1/cluster/unfence", httpauth.Admin, toAlterCluster, withBody(s.unfence, conclude)},
		{"POST /api/v1/scale/replicas", httpauth.Admin, toReassign, command(s.o.Cluster.ScaleReplicas)},
		{"GET " + backupPath, httpauth.Admin, noACL, s.backup},
		{"GET /api/v1/debug/settings", httpauth.Admin, toReadSettings, s.debugSettings},
		{"GET /api/v1/debug/definitions", httpauth.Admin, noACL, s.debugDefinitions},
		{"GET /api/v1/debug/log", httpauth.Admin, monitoring, s.debugLog},
		{"GET /debug/pprof/", httpauth.Admin, noACL, loopbackOnly(pprof.Index)},
		{"GET /debug/pprof/profile", httpauth.Admin, noACL, loopbackOnly(pprof.Profile)},
		{"GET /debug/pprof/symbol", httpauth.Admin, noACL, loopbackOnly(pprof.Symbol)},
		{"GET /debug/pprof/trace", httpauth.Admin, noACL, loopbackOnly(pprof.Trace)},
	}, s.topicRoutes(), s.o.Schemas.routes(), s.groupRoutes(), componentAPI{s}.routes(), tableAPI{s}.routes(), s.accessRoutes(), s.fleet().routes(), s.chaos.routes(), tierRoutes(s.o.Tier), linkAPI{s}.routes(), diskAPI{&s.o}.routes(), balanceAPI{s}.routes())
}

func (s *Server) routes() http.Handler {
	mux := http.NewServeMux()
	for _, r := range s.table() {
		mux.Handle(r.pattern, s.checked(invalidating(s.fleet().forwardable(forwardable(s.closing, s.o.Peers, r)), s.state.Invalidate, s.actorCache.invalidate)))
	}
	mux.Handle("/", console.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		refuse(w, http.StatusNotFound, fmt.Errorf("%s %s: %w", r.Method, r.URL.Path, admin.ErrNotFound))
	})))
	return mux
}

// peerRoutes is the API as other nodes see it.
func (s *Server) peerRoutes() http.Handler {
	onlyForNodes := map[string]http.HandlerFunc{
		linksession.PeerPath: withBody(s.o.Links.ServePeer, concludeLink),
		peer.Path:            withBody(s.o.Tier.ServePeer, concludeTier),
		dlq.PeerPath:         s.dlqForPeer,

		balance.ReportPath:   withBody(s.o.Balancer.ServeReport, concludeBalance),
		balance.DiskMovePath: withBody(s.o.Balancer.ServeDiskMove, concludeBalance),
	}
	api := s.o.Schemas.Registry.ForPeers(s.handler)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		caller, _ := httpauth.ForwardedCaller(r)
		switch serve := onlyForNodes[r.URL.Path]; {
		case serve != nil && caller.Principal == peerhttp.AsNode.Principal:
			serve(w, r)
		case r.URL.Path == clusterstate.ReportPath && caller.Role >= httpauth.Reader:
			s.state.ServeReport(w, r)
		default:
			api.ServeHTTP(w, r)
		}
	})
}

// openAPI is generated from the route descriptions; see reference_openapi_test.go.
//
//go:embed openapi.json
var openAPI []byte

func serveOpenAPI(w http.ResponseWriter, _ *http.Request) {
	limitWrite(w)
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(openAPI) // an error means that the client has gone
}
