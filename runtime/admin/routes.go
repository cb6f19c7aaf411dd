package admin

import (
	"fmt"
	"net/http"
	"net/http/pprof"
)

type route struct {
	pattern string // as http.ServeMux takes it
	handler http.HandlerFunc
}

// table lists every route. Each needs a description in reference_routes_test.go, from
// which docs/reference/http-api.md is generated.
func (s *Server) table() []route {
	return []route{
		{"GET /livez", s.livez},
		{"GET /readyz", s.readyz},
		{"GET /metrics", s.metrics().ServeHTTP},
		{"GET /api/v1/status", s.status},
		{"GET /api/v1/topologies", s.topologies},
		{"POST /api/v1/plan", s.plan},
		{"POST /api/v1/deploy", toItsEnd(s.deploy)},
		{"POST /api/v1/undeploy", toItsEnd(s.undeploy)},
		{"POST /api/v1/scale/sink", toItsEnd(s.scaleSink)},
		{"POST /api/v1/topology/rollback", toItsEnd(s.rollback)},
		{"GET /api/v1/topology/history", s.history},
		{"POST /api/v1/reload", toItsEnd(s.reload)},
		{"GET /api/v1/actors", s.actors},
		{"GET /api/v1/actor", s.actor},
		{"POST /api/v1/actor/restart", s.restartActor},
		{"POST /api/v1/actor/kill", s.killActor},
		{"GET /api/v1/acl/check", s.checkACL},
		{"GET /api/v1/cluster", s.cluster},
		{"POST /api/v1/cluster/drain", s.clusterDrain},
		{"POST /api/v1/cluster/move", s.clusterMove},
		{"POST /api/v1/cluster/balance", s.clusterBalance},
		{"POST /api/v1/scale/replicas", s.scaleReplicas},
		{"GET " + backupPath, s.backup},
		{"GET /debug/pprof/", loopbackOnly(pprof.Index)},
		{"GET /debug/pprof/profile", loopbackOnly(pprof.Profile)},
		{"GET /debug/pprof/symbol", loopbackOnly(pprof.Symbol)},
		{"GET /debug/pprof/trace", loopbackOnly(pprof.Trace)},
	}
}

func (s *Server) routes() http.Handler {
	mux := http.NewServeMux()
	for _, r := range s.table() {
		mux.Handle(r.pattern, r.handler)
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		refuse(w, http.StatusNotFound, fmt.Errorf("%s %s: %w", r.Method, r.URL.Path, ErrNotFound))
	})
	return mux
}
