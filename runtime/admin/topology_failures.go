package admin

import (
	"context"
	"net/http"
	"net/url"

	"github.com/sluicehq/sluice/runtime/admin/internal/clusterstate"
)

// The answer of GET /api/v1/topology/failures.
type (
	// TopologyFailures is what fails in one topology, on any node or edge host.
	TopologyFailures = clusterstate.TopologyFailures
	// FailureGroup is one reason among them, with where it occurs.
	FailureGroup = clusterstate.FailureGroup
)

const topologyFailuresPath = "/api/v1/topology/failures"

func (s *Server) topologyFailures(w http.ResponseWriter, r *http.Request) {
	failures, err := s.state.TopologyFailures(r.Context(), s.o.Deployments.List(), r.URL.Query().Get("name"))
	conclude(w, failures, err)
}

// TopologyFailures says what fails anywhere in the topology of that name, or for "" in all.
func (c *Client) TopologyFailures(ctx context.Context, name string) ([]TopologyFailures, error) {
	return get[[]TopologyFailures](ctx, c, topologyFailuresPath+"?"+url.Values{"name": {name}}.Encode())
}
