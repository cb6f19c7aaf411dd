package admin

import (
	"fmt"
	"net/http"
	"net/http/pprof"
	"slices"

	"github.com/sluicehq/sluice/runtime/admin/internal/clusterstate"
	"github.com/sluicehq/sluice/runtime/admin/internal/console"
	"github.com/sluicehq/sluice/runtime/internal/balance"
	"github.com/sluicehq/sluice/runtime/internal/dlq"
	"github.com/sluicehq/sluice/runtime/internal/httpauth"
	"github.com/sluicehq/sluice/runtime/internal/link"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/tiering"
)

type route struct {
	pattern string        // as http.ServeMux takes it
	role    httpauth.Role // the least that a caller needs
	handler http.HandlerFunc
}

// table lists every route. Each needs a description in reference_routes_test.go, from
// which docs/reference/http-api.md, openapi.json and the console's types are generated.
func (s *Server) table() []route {
	return slices.Concat([]route{
		{"GET /livez", httpauth.Open, s.livez},
		{"GET /readyz", httpauth.Open, s.readyz},
		{"GET /readyz/broker", httpauth.Open, (&brokerProbe{status: s.node.Reporter.Status, cluster: s.node.Cluster.Cluster}).serve},
		{"GET /metrics", httpauth.Reader, s.metrics().ServeHTTP},
		{"GET /api/v1/openapi.json", httpauth.Reader, serveOpenAPI},
		{"GET /api/v1/session", httpauth.Open, s.session},
		{"POST /api/v1/login", httpauth.Open, s.login},
		{"POST /api/v1/logout", httpauth.Open, s.logout},
		{"GET /api/v1/status", httpauth.Reader, s.status},
		{"GET /api/v1/overview", httpauth.Reader, s.overview},
		{"GET /api/v1/topologies", httpauth.Reader, s.topologies},
		{"POST /api/v1/plan", httpauth.Admin, withBody(s.plan, conclude)},
		{"POST /api/v1/deploy", httpauth.Admin, toItsEnd(withChange(s.deploy))},
		{"POST /api/v1/undeploy", httpauth.Admin, toItsEnd(withChange(command(s.undeploy)))},
		{"POST /api/v1/scale/sink", httpauth.Admin, toItsEnd(command(s.scaleSink))},
		{"POST /api/v1/topology/rollback", httpauth.Admin, toItsEnd(withChange(s.rollback))},
		{"POST /api/v1/topology/rollback/plan", httpauth.Admin, withBody(s.editing().planRollback, conclude)},
		{"GET /api/v1/topology/history", httpauth.Reader, s.history},
		{"GET " + topologyFailuresPath, httpauth.Reader, s.topologyFailures},
		{"GET /api/v1/topology/list", httpauth.Reader, s.editing().list},
		// Not for readers, even masked: a secret under an unusual name would get through.
		{"GET /api/v1/topology/definition", httpauth.Admin, s.editing().definition},
		{"GET /api/v1/topology/examples", httpauth.Reader, serveExamples},
		{"GET /api/v1/tap/components", httpauth.Reader, s.taps().components},
		{"POST /api/v1/tap/open", httpauth.Admin, withBody(s.taps().open, concludeTap)},
		{tapPoll, httpauth.Admin, s.taps().events},
		{"POST /api/v1/tap/close", httpauth.Admin, command(s.taps().close)},
		{"POST /api/v1/reload", httpauth.Admin, toItsEnd(withBody(s.reload, conclude))},
		{"GET /api/v1/actors", httpauth.Reader, s.actors},
		{"GET /api/v1/actors/list", httpauth.Reader, s.actorList},
		{"GET /api/v1/actor", httpauth.Reader, s.actor},
		{"POST /api/v1/actor/restart", httpauth.Admin, disturb(s.node.Actors.RestartActor)},
		{"POST /api/v1/actor/kill", httpauth.Admin, disturb(s.node.Actors.KillActor)},
		{"GET " + dlqPath, httpauth.Reader, s.dlqQueues},
		{"GET " + dlqPath + "/letters", httpauth.Admin, s.dlqLetters},
		{"GET " + dlqPath + "/letter", httpauth.Admin, s.dlqLetter},
		{"POST " + dlqPath + "/edit", httpauth.Admin, s.dlqEdit},
		{"POST " + dlqPath + "/redrive", httpauth.Admin, s.dlqRedrive},
		{"POST " + dlqPath + "/purge", httpauth.Admin, s.dlqPurge},
		{"GET " + dlqPath + "/job", httpauth.Reader, s.dlqJob},
		{"POST " + dlqPath + "/cancel", httpauth.Admin, s.dlqCancel},
		{"GET /api/v1/acl/check", httpauth.Reader, s.checkACL},
		{"GET /api/v1/cluster", httpauth.Reader, s.cluster},
		// Not for readers: a digest confirms a guess at a secret.
		{"GET " + quorumPath, httpauth.Reader, s.clusterQuorum},
		{"GET " + inventoryPath, httpauth.Admin, s.clusterInventory},
		{"POST /api/v1/cluster/drain", httpauth.Admin, command(s.clusterDrain)},
		{"POST /api/v1/cluster/move", httpauth.Admin, command(s.node.Cluster.Move)},
		{"POST /api/v1/cluster/balance", httpauth.Admin, withBody(s.clusterBalance, conclude)},
		{"POST /api/v1/cluster/throttle", httpauth.Admin, command(balanceAPI{s}.throttle)},
		{"POST /api/v1/cluster/unfence", httpauth.Admin, withBody(s.unfence, conclude)},
		{"POST /api/v1/scale/replicas", httpauth.Admin, command(s.node.Cluster.ScaleReplicas)},
		{"GET " + backupPath, httpauth.Admin, s.backup},
		{"GET /api/v1/debug/settings", httpauth.Admin, s.debugSettings},
		{"GET /api/v1/debug/definitions", httpauth.Admin, s.debugDefinitions},
		{"GET /api/v1/debug/log", httpauth.Admin, s.debugLog},
		{"GET /debug/pprof/", httpauth.Admin, loopbackOnly(pprof.Index)},
		{"GET /debug/pprof/profile", httpauth.Admin, loopbackOnly(pprof.Profile)},
		{"GET /debug/pprof/symbol", httpauth.Admin, loopbackOnly(pprof.Symbol)},
		{"GET /debug/pprof/trace", httpauth.Admin, loopbackOnly(pprof.Trace)},
	}, s.topicRoutes(), s.o.Schemas.routes(), s.groupRoutes(), componentAPI{s}.routes(), s.accessRoutes(), s.fleet().routes(), s.chaos.routes(), tierRoutes(s.o.Tier), linkAPI{s}.routes(), diskAPI{s.node}.routes(), balanceAPI{s}.routes())
}

func (s *Server) routes() http.Handler {
	mux := http.NewServeMux()
	for _, r := range s.table() {
		mux.Handle(r.pattern, s.checked(invalidating(s.fleet().forwardable(forwardable(s.closing, s.node.Peers, r)), s.state.Invalidate, s.actorCache.invalidate)))
	}
	mux.Handle("/", console.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		refuse(w, http.StatusNotFound, fmt.Errorf("%s %s: %w", r.Method, r.URL.Path, ErrNotFound))
	})))
	return mux
}

// peerRoutes is the API as other nodes see it.
func (s *Server) peerRoutes() http.Handler {
	onlyForNodes := map[string]http.HandlerFunc{
		link.PeerPath:    withBody(s.o.Links.ServePeer, concludeLink),
		tiering.PeerPath: withBody(s.o.Tier.ServePeer, concludeTier),
		dlq.PeerPath:     s.dlqForPeer,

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
