package adminserver

import (
	"net/http"
)

const topologyFailuresPath = "/api/v1/topology/failures"

func (s *Server) topologyFailures(w http.ResponseWriter, r *http.Request) {
	failures, err := s.state.TopologyFailures(r.Context(), s.o.Deployments.List(), r.URL.Query().Get("name"))
	conclude(w, failures, err)
}
