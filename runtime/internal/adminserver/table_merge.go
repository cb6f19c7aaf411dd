package adminserver

import (
	"errors"
	"fmt"
	"net/http"
	"time"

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

var (
	onTable = append(onPart[:4:4], "table")

	tableOldest     = desc("sluice_sink_table_oldest_uncommitted_age_seconds", "Age, by its timestamp, of the oldest record that an iceberg sink has read and its table lacks; 0 without one.", onTable...)
	tableStalled    = desc("sluice_sink_table_stalled", "1 while commits to the table fail. `sluice health` has the cause.", onTable...)
	tableCommits    = desc("sluice_sink_table_commits_total", "Commits of records to the table.", onTable...)
	tableLastCommit = desc("sluice_sink_table_last_commit_timestamp_seconds", "When the sink last committed to the table, in Unix time.", onTable...)
)

func (m meter) table(on []string, t agent.TableStatus) {
	on = append(on[:len(on):len(on)], t.Table)
	m.gauge(tableOldest, t.Age(time.Now()).Seconds(), on...)
	m.gauge(tableStalled, truth(t.Cause != ""), on...)
	m.counter(tableCommits, t.Commits, on...)
	if !t.LastCommit.IsZero() {
		m.gauge(tableLastCommit, float64(t.LastCommit.Unix()), on...)
	}
}
