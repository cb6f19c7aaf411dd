package adminserver

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net/http"
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/examples"
)

// TopologyList is what is deployed on all nodes.
type TopologyList struct {
	Topologies  []NodeTopology `json:"topologies"`
	Unreachable []string       `json:"unreachable,omitempty"` // nodes
}

// NodeTopology is a topology as one node reports it.
type NodeTopology struct {
	Node string `json:"node"`
	deploy.Deployed
}

type editingHandlers struct {
	deployments *deploy.Deployments
	peers       *peerhttp.Network
}

func (s *Server) editing() editingHandlers { return editingHandlers{s.o.Deployments, s.o.Peers} }

func (h editingHandlers) list(w http.ResponseWriter, r *http.Request) {
	replies := peerhttp.AskAll[[]deploy.Deployed](r.Context(), h.peers, askNodesMax, peerhttp.Request{Caller: callerOf(w), Path: "/api/v1/topologies"})
	list := TopologyList{Topologies: []NodeTopology{}}
	stored := map[string]int{} // index in the list; every node reports these
	for _, reply := range replies {
		if reply.Err != nil {
			list.Unreachable = append(list.Unreachable, reply.Node.Name)
		}
		for _, d := range reply.Value {
			t := NodeTopology{reply.Node.Name, d}
			if at, seen := stored[d.Name]; seen && d.Version > 0 {
				was := list.Topologies[at]
				if was.ReloadError == "" && (d.ReloadError != "" || d.Version > was.Version) {
					list.Topologies[at] = t
				}
				list.Topologies[at].NotRunning = slices.Concat(was.NotRunning, d.NotRunning)
				continue
			}
			if d.Version > 0 {
				stored[d.Name] = len(list.Topologies)
			}
			list.Topologies = append(list.Topologies, t)
		}
	}
	slices.SortStableFunc(list.Topologies, func(a, b NodeTopology) int { return cmp.Compare(a.Name, b.Name) })
	answer(w, http.StatusOK, list)
}

func (h editingHandlers) definition(w http.ResponseWriter, r *http.Request) {
	name := r.URL.Query().Get("name")
	version, err := strconv.Atoi(cmp.Or(r.URL.Query().Get("version"), "0"))
	if err != nil {
		refuse(w, http.StatusBadRequest, errors.New("version is a number from the topology's history"))
		return
	}
	auditAs(w, admin.Back{Name: name, Version: version})
	def, version, err := h.deployments.Definition(name, version)
	source := admin.TopologySource{Definition: def, Version: version, Revision: def.Digest()}
	for _, f := range def.Files {
		source.Masked = append(source.Masked, topologies.MaskFile(f.Text))
	}
	conclude(w, source, err)
}

func (h editingHandlers) planRollback(_ context.Context, b admin.Back) (deploy.RolledBack, error) {
	return h.deployments.PlanRollback(b.Name, b.Version)
}

func serveExamples(w http.ResponseWriter, _ *http.Request) {
	names, err := fs.Glob(examples.Files, "*")
	files := make([]deploy.File, len(names))
	for i, name := range names {
		text, readErr := examples.Files.ReadFile(name)
		files[i], err = deploy.File{Name: name, Text: string(text)}, cmp.Or(err, readErr)
	}
	conclude(w, files, err)
}

const topologyFailuresPath = "/api/v1/topology/failures"

func (s *Server) topologyFailures(w http.ResponseWriter, r *http.Request) {
	failures, err := s.state.TopologyFailures(r.Context(), s.o.Deployments.List(), r.URL.Query().Get("name"))
	conclude(w, failures, err)
}
