package adminserver

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/clusterstate"
)

// historyAPI records and serves the last hour of the node's figures.
type historyAPI struct{ *Server }

// record samples the groups that the node coordinates, and then its own figures, until it closes.
func (a historyAPI) record() {
	var groups broker.LagSampler
	figures := a.state.Sampler()
	a.lags.Run(a.closing, func(ctx context.Context) (lags []broker.GroupLag) {
		now := time.Now()
		if b := a.o.Broker(); b != nil {
			lags = groups.Sample(ctx, b)
		}
		if a.closing.Err() == nil {
			a.figures.Record(now, figures.Sample(groups.ByTopic()))
		}
		return lags
	})
}

func (a historyAPI) serve(w http.ResponseWriter, r *http.Request) {
	switch q := r.URL.Query(); {
	case q.Get("of") == "":
		refuse(w, http.StatusBadRequest, errors.New("of is missing: give topic:NAME, node:NAME or topology:NAME:PATH"))
	case q.Has("node"):
		answer(w, http.StatusOK, a.figures.Local(q.Get("of")))
	default:
		answer(w, http.StatusOK, clusterstate.GatherHistory(r.Context(), a.o.Peers, q.Get("of")))
	}
}
