package adminserver

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/clusterstate"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/paging"
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

func newCollector(s *Server) *clusterstate.Collector {
	n := s.o.Reporter
	return clusterstate.NewCollector(clusterstate.Options{Peers: s.o.Peers, Broker: s.o.Broker, Fleet: s.o.Fleet, Local: func() clusterstate.Local {
		status := n.BriefStatus()
		status.Deployed = s.o.Deployments.List()
		local := localState(status, n.Details())
		local.Node.Fleet = s.fleetAddress(s.o.Broker())
		return local
	}})
}

func localState(s admin.Status, d nodestats.Details) clusterstate.Local {
	local := clusterstate.Local{Agents: s.Agents, Definitions: d.Agents, OwnCluster: d.OwnCluster, Node: admin.NodeState{
		Name: s.Node, Version: s.Version, Started: s.Started, AllowChaos: d.AllowChaos,
		DiskFree: s.Store.FreeBytes + d.DataFreeBytes, DiskTotal: d.VolumeBytes + d.DataVolumeBytes,
	}}
	if s.Kafka != nil {
		local.Node.Connections = s.Kafka.Connections
	}
	full := map[string]bool{}
	for _, r := range s.Reasons() {
		if strings.HasPrefix(r.Reason, "full") { // a channel says so by its size, and again when sources wait
			if full[r.Part] {
				continue
			}
			full[r.Part] = true
		}
		f := admin.Failure{Condition: admin.Condition{Health: admin.HealthWarning, Reason: r.Reason}, Path: r.Part, Since: r.Since}
		if isError(r) {
			f.Health = admin.HealthError
		}
		local.Failures = append(local.Failures, f)
	}
	local.Failures = appendWaitingLetters(local.Failures, s.DeadLetterQueues)
	return local
}

// appendWaitingLetters warns of letters that their component does not mention, as after a restart.
func appendWaitingLetters(failures []admin.Failure, queues []admin.DeadLetterQueue) []admin.Failure {
	for _, q := range queues {
		path := "agent/" + q.Agent + "/" + q.Category + "/" + q.Component
		mentions := func(f admin.Failure) bool { return f.Path == path && strings.Contains(f.Reason, "dead-letter") }
		if q.Letters == 0 || slices.ContainsFunc(failures, mentions) {
			continue
		}
		reason := "1 event waits in the dead-letter queue"
		if q.Letters > 1 {
			reason = strconv.FormatInt(q.Letters, 10) + " events wait in the dead-letter queue"
		}
		failures = append(failures, admin.Failure{Condition: admin.Condition{Health: admin.HealthWarning, Reason: reason}, Path: path})
	}
	return failures
}

func isError(r admin.Reason) bool {
	inTransition := r.State == agent.Starting || r.State == agent.Stopping
	return r.Blocks && !inTransition || r.State == agent.Backoff || r.State == agent.Failed || strings.HasPrefix(r.Reason, "the ledger does not balance")
}

// invalidating lets a client read what it has just changed.
func invalidating(to route, invalidate ...func()) route {
	if change := to.handler; to.role == httpauth.Admin && strings.HasPrefix(to.pattern, http.MethodPost) {
		to.handler = func(w http.ResponseWriter, r *http.Request) {
			change(w, r)
			for _, fn := range invalidate {
				fn()
			}
		}
	}
	return to
}

func (s *Server) overview(w http.ResponseWriter, r *http.Request) {
	limit, ok := numberParameter(w, r, "limit", clusterstate.DefaultLimit, admin.OverviewLimitMax)
	if !ok {
		return
	}
	snapshot, err := s.visibleState(w, r)
	if err != nil {
		conclude(w, nil, err)
		return
	}
	q := r.URL.Query()
	answer(w, http.StatusOK, snapshot.Overview(admin.OverviewQuery{Limit: limit, Filter: q.Get("filter"), Related: q.Has("related"), Merge: q.Get("merge") == "true"}))
}

// numberParameter reads a query parameter from 0 to most, or refuses the request.
func numberParameter(w http.ResponseWriter, r *http.Request, name string, otherwise, most int) (int, bool) {
	n, err := paging.Number(r.URL.Query(), name, otherwise, 0, most)
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
	}
	return n, err == nil
}

// historyAPI records and serves the last hour of the node's statistics.
type historyAPI struct{ *Server }

// record samples the groups that the node coordinates, and then its own statistics, until it closes.
func (a historyAPI) record() {
	var groups broker.LagSampler
	sampler := a.state.Sampler()
	a.lags.Run(a.closing, func(ctx context.Context) (lags []broker.GroupLag) {
		now := time.Now()
		if b := a.o.Broker(); b != nil {
			lags = groups.Sample(ctx, b)
		}
		if a.closing.Err() == nil {
			a.figures.Record(now, sampler.Sample(groups.ByTopic()))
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
