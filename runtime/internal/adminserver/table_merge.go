package adminserver

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

const (
	tableMergePath = "/api/v1/table/merge"
	// maxColumnBytes is above the longest path of a table's column.
	maxColumnBytes = 4096
)

// tableAPI has the handlers for the tables of a sink.
type tableAPI struct{ *Server }

func (a tableAPI) routes() []route {
	return []route{
		{"POST " + tableMergePath, httpauth.Admin, noACL, a.startMerge},
		{"GET " + tableMergePath, httpauth.Reader, monitoring, a.merge},
	}
}

func (a tableAPI) startMerge(w http.ResponseWriter, r *http.Request) {
	var q admin.TableColumn
	if !read(w, r, &q) {
		return
	}
	if q.Column == "" || len(q.Column) > maxColumnBytes {
		refuse(w, http.StatusBadRequest, fmt.Errorf("column: want a column's path of at most %d bytes, such as amount or order.amount", maxColumnBytes))
		return
	}
	path := admin.SinkPath(q.Agent, q.Sink)
	job, err := admin.TableMerge{}, agent.ErrNoComponent
	if running, _, ok := componentAPI(a).agentOf(path); ok {
		job, err = running.Components.StartMerge(q.Sink, q.Column)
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
	if running, _, ok := componentAPI(a).agentOf(admin.SinkPath(q.Get("agent"), q.Get("sink"))); ok {
		if job, ok := running.Components.Merge(q.Get("sink"), q.Get("id")); ok {
			answer(w, http.StatusOK, job)
			return
		}
	}
	conclude(w, nil, admin.NewError("the sink has stopped or moved since that merge began", admin.ErrNotFound))
}
