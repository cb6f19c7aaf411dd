package admin

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin/internal/clusterstate"
	"github.com/sluicehq/sluice/runtime/admin/internal/paging"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
	"github.com/sluicehq/sluice/topologies"
)

// The answer of GET /api/v1/overview, and its parts.
type (
	// Overview is the whole cluster at one moment.
	Overview = clusterstate.Overview
	// OverviewQuery chooses its topics and groups.
	OverviewQuery = clusterstate.Query
	// Condition is the health of a part of it, with the reason.
	Condition = clusterstate.Condition
	// NodeState is one of its nodes.
	NodeState = clusterstate.NodeState
	// AgentState is one of its agents.
	AgentState = clusterstate.AgentState
	// ComponentState is a source, channel or sink of an agent.
	ComponentState = clusterstate.ComponentState
	// TopicState is one of its topics.
	TopicState = clusterstate.TopicState
	// GroupState is one of its groups.
	GroupState = clusterstate.GroupState
)

// OverviewLimitMax is the greatest OverviewQuery.Limit.
const OverviewLimitMax = clusterstate.MaxLimit

// NodeDetails is what the overview needs of a node besides its Status.
type NodeDetails struct {
	AllowChaos    bool
	VolumeBytes   int64
	Agents        []topologies.Agent // that run here
	FailingActors []ActorNode        // not used: Status.Problems has them
	// OwnCluster says whether these bootstrap servers belong to the node's cluster.
	OwnCluster func(servers string) bool
	// DataVolumeBytes and DataFreeBytes sum the volumes other than the main disk's.
	DataVolumeBytes, DataFreeBytes int64
}

func newCollector(s *Server) *clusterstate.Collector {
	n := s.node.Reporter
	return clusterstate.NewCollector(clusterstate.Options{Peers: s.node.Peers, Broker: n.Broker, Fleet: s.o.Fleet, Local: func() clusterstate.Local {
		status := n.BriefStatus()
		status.Deployed = s.o.Deployments.List()
		local := localState(status, n.Details())
		local.Node.Fleet = s.fleetAddress(n.Broker())
		return local
	}})
}

func localState(s Status, d NodeDetails) clusterstate.Local {
	local := clusterstate.Local{Agents: s.Agents, Definitions: d.Agents, OwnCluster: d.OwnCluster, Node: NodeState{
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
		f := clusterstate.Failure{Condition: Condition{Health: clusterstate.Warning, Reason: r.Reason}, Path: r.Part, Since: r.Since}
		if isError(r) {
			f.Health = clusterstate.Error
		}
		local.Failures = append(local.Failures, f)
	}
	local.Failures = appendWaitingLetters(local.Failures, s.DeadLetterQueues)
	return local
}

// appendWaitingLetters warns of letters that their component does not mention, as after a restart.
func appendWaitingLetters(failures []clusterstate.Failure, queues []DeadLetterQueue) []clusterstate.Failure {
	for _, q := range queues {
		path := "agent/" + q.Agent + "/" + q.Category + "/" + q.Component
		mentions := func(f clusterstate.Failure) bool { return f.Path == path && strings.Contains(f.Reason, "dead-letter") }
		if q.Letters == 0 || slices.ContainsFunc(failures, mentions) {
			continue
		}
		reason := "1 event waits in the dead-letter queue"
		if q.Letters > 1 {
			reason = strconv.FormatInt(q.Letters, 10) + " events wait in the dead-letter queue"
		}
		failures = append(failures, clusterstate.Failure{Condition: Condition{Health: clusterstate.Warning, Reason: reason}, Path: path})
	}
	return failures
}

func isError(r Reason) bool {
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
	limit, ok := numberParameter(w, r, "limit", clusterstate.DefaultLimit, OverviewLimitMax)
	if !ok {
		return
	}
	snapshot, err := s.visibleState(w, r)
	if err != nil {
		conclude(w, nil, err)
		return
	}
	q := r.URL.Query()
	answer(w, http.StatusOK, snapshot.Overview(OverviewQuery{Limit: limit, Filter: q.Get("filter"), Related: q.Has("related"), Merge: q.Get("merge") == "true"}))
}

// numberParameter reads a query parameter from 0 to most, or refuses the request.
func numberParameter(w http.ResponseWriter, r *http.Request, name string, otherwise, most int) (int, bool) {
	n, err := paging.Number(r.URL.Query(), name, otherwise, 0, most)
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
	}
	return n, err == nil
}

// Overview is the whole cluster with its rates, whichever node is asked.
func (c *Client) Overview(ctx context.Context, q OverviewQuery) (Overview, error) {
	query := url.Values{"limit": {strconv.Itoa(q.Limit)}, "filter": {q.Filter}}
	if q.Related {
		query.Set("related", "true")
	}
	if q.Merge {
		query.Set("merge", "true")
	}
	return get[Overview](ctx, c, "/api/v1/overview?"+query.Encode())
}
