package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin/internal/clusterstate"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

const (
	tableMergePath = "/api/v1/table/merge"
	// maxColumnBytes is above the longest path of a table's column.
	maxColumnBytes = 4096
)

// TableMerge is the progress of a merge on one node or host.
type TableMerge = agent.TableMerge

// TableColumn names a column in the tables of a sink.
type TableColumn struct {
	Agent string `json:"agent"`
	Sink  string `json:"sink"`
	// Column is a path with dots. It may name the column, or one of its second columns.
	Column string `json:"column"`
}

func sinkPath(agent, sink string) string { return "agent/" + agent + "/sink/" + sink }

// tableAPI has the handlers for the tables of a sink.
type tableAPI struct{ *Server }

func (a tableAPI) routes() []route {
	return []route{
		{"POST " + tableMergePath, httpauth.Admin, noACL, a.startMerge},
		{"GET " + tableMergePath, httpauth.Reader, monitoring, a.merge},
	}
}

func (a tableAPI) startMerge(w http.ResponseWriter, r *http.Request) {
	var q TableColumn
	if !read(w, r, &q) {
		return
	}
	if q.Column == "" || len(q.Column) > maxColumnBytes {
		refuse(w, http.StatusBadRequest, fmt.Errorf("column: want a column's path of at most %d bytes, such as amount or order.amount", maxColumnBytes))
		return
	}
	path := sinkPath(q.Agent, q.Sink)
	job, err := TableMerge{}, agent.ErrNoComponent
	if running, _, ok := componentAPI(a).agentOf(path); ok {
		job, err = running.StartMerge(q.Sink, q.Column)
	}
	switch {
	case errors.Is(err, agent.ErrNoComponent):
		conclude(w, nil, noComponent(path))
	case err != nil:
		refuse(w, http.StatusConflict, err)
	default:
		answer(w, http.StatusOK, job)
	}
}

func (a tableAPI) merge(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	if running, _, ok := componentAPI(a).agentOf(sinkPath(q.Get("agent"), q.Get("sink"))); ok {
		if job, ok := running.Merge(q.Get("sink"), q.Get("id")); ok {
			answer(w, http.StatusOK, job)
			return
		}
	}
	conclude(w, nil, &remoteError{"the sink has stopped or moved since that merge began", ErrNotFound})
}

// SinkNodes returns the nodes and hosts that run a sink, and those that may but do not answer.
func (c *Client) SinkNodes(ctx context.Context, agent, sink string) (nodes, unreachable []string, _ error) {
	view, err := get[clusterstate.ComponentView](ctx, c, "/api/v1/component?"+url.Values{"path": {sinkPath(agent, sink)}}.Encode())
	for _, instance := range view.Instances {
		nodes = append(nodes, instance.Node)
	}
	return nodes, view.Unreachable, err
}

// StartTableMerge starts a merge on the client's node, or returns the one that runs for the column.
func (c *Client) StartTableMerge(ctx context.Context, column TableColumn) (TableMerge, error) {
	return post[TableMerge](ctx, c, tableMergePath, column)
}

// TableMerge returns the progress of a merge on the client's node.
func (c *Client) TableMerge(ctx context.Context, agent, sink, id string) (TableMerge, error) {
	return get[TableMerge](ctx, c, tableMergePath+"?"+url.Values{"agent": {agent}, "sink": {sink}, "id": {id}}.Encode())
}
