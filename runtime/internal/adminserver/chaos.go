package adminserver

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/faults"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// chaosAPI serves a cluster's injected faults.
type chaosAPI struct{ cluster *faults.Cluster }

func (c chaosAPI) routes() []route {
	return []route{
		{"GET " + chaosPath, httpauth.Reader, noACL, c.status},
		{"POST " + chaosPath + "/inject", httpauth.Admin, noACL, toItsEnd(c.inject)},
		{"POST " + chaosPath + "/heal", httpauth.Admin, noACL, toItsEnd(c.heal)},
	}
}

func (c chaosAPI) status(w http.ResponseWriter, r *http.Request) {
	answer(w, http.StatusOK, c.cluster.Status(r.Context(), callerOf(w)))
}

func (c chaosAPI) inject(w http.ResponseWriter, r *http.Request) {
	serveChaos(func(f chaos.Fault) (chaos.Active, error) { return c.cluster.Inject(r.Context(), callerOf(w), f) })(w, r)
}

func (c chaosAPI) heal(w http.ResponseWriter, r *http.Request) {
	serveChaos(func(h chaos.HealRequest) (chaos.HealResult, error) {
		return c.cluster.Heal(r.Context(), callerOf(w), h.ID)
	})(w, r)
}

// servePeers answers the other nodes, with the roles and the auditing that checked adds.
func (c chaosAPI) servePeers(checked func(route) http.HandlerFunc, log *slog.Logger) {
	mux, local := http.NewServeMux(), c.cluster.Local
	for _, r := range []route{
		{"POST " + faults.ListPath, httpauth.Reader, noACL, serveChaos(local.List)},
		{"POST " + faults.CheckPath, httpauth.Reader, noACL, serveChaos(local.Check)},
		{"POST " + faults.CopyPath, httpauth.Reader, noACL, serveChaos(local.Copy)},
		{"POST " + faults.InjectPath, httpauth.Admin, noACL, serveChaos(local.Inject)},
		{"POST " + faults.HealPath, httpauth.Admin, noACL, serveChaos(local.Heal)},
	} {
		mux.Handle(r.pattern, checked(r))
	}
	c.cluster.Peers.Serve(http.MaxBytesHandler(mux, bodyMax), log)
}

var chaosProblems = map[int]error{
	http.StatusForbidden: admin.ErrNoChaos, http.StatusNotFound: admin.ErrNotFound, http.StatusConflict: deploy.ErrConflict, http.StatusBadGateway: peerhttp.ErrUnreachable,
}

func serveChaos[Request, Response any](do func(Request) (Response, error)) http.HandlerFunc {
	return withBody(func(_ context.Context, q Request) (Response, error) { return do(q) }, concludeChaos)
}

func concludeChaos(w http.ResponseWriter, v any, err error) {
	if err != nil {
		status := faults.HTTPStatus(err)
		refuse(w, status, admin.NewError(err.Error(), chaosProblems[status]))
		return
	}
	answer(w, http.StatusOK, v)
}

var faultsActive = desc("sluice_chaos_faults_active", "Faults of `sluice chaos` that are in effect on the node; absent while there are none.", "node", "kind")

// Describe sends nothing, as the series come and go.
func (chaosAPI) Describe(chan<- *prometheus.Desc) {}

// Collect counts this node's faults.
func (c chaosAPI) Collect(to chan<- prometheus.Metric) {
	report, _ := c.cluster.Local.List(struct{}{}) // it cannot fail
	counts := map[chaos.Kind]float64{}
	for _, a := range report.Own {
		counts[a.Fault.Kind]++
	}
	for kind, count := range counts {
		meter{to: to}.gauge(faultsActive, count, report.Own[0].Nodes[0], string(kind))
	}
}

const chaosPath = "/api/v1/chaos"
