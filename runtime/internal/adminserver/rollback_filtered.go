package adminserver

import (
	"fmt"
	"net/http"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/verdict"
)

// statuses asks all nodes. It comes before a rollback, which ends the counts of the sources that it replaces.
func statuses(w http.ResponseWriter, r *http.Request, peers *peerhttp.Network) []peerhttp.Reply[admin.Status] {
	return peerhttp.AskAll[admin.Status](r.Context(), peers, askNodesMax, peerhttp.Request{Caller: callerOf(w), Path: "/api/v1/status"})
}

// addFiltered tells back what those sources had filtered out.
func addFiltered(back *deploy.RolledBack, before []peerhttp.Reply[admin.Status]) {
	for _, reply := range before {
		if reply.Err != nil {
			back.NotRestored = append(back.NotRestored, fmt.Sprintf("any events that were filtered out on %s, which did not answer", reply.Node.Name))
			continue
		}
		for _, f := range verdict.FilteredBefore(snapshotOf(reply.Value), back.Plan) {
			back.Filtered += f.Events
			back.NotRestored = append(back.NotRestored, f.On(reply.Value.Node))
		}
	}
}
