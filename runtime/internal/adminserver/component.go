package adminserver

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/clusterstate"
	"github.com/sluicehq/sluice/runtime/internal/diagnostics"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// componentAPI has the handlers for one source, channel or sink.
type componentAPI struct{ *Server }

// componentPath names a component on a node: agent/a1/sink/k1.
type componentPath struct {
	Path string `json:"path"`
}

type pauseRequest struct {
	Path       string `json:"path"`
	AcceptLoss bool   `json:"acceptLoss,omitempty"`
}

func (a componentAPI) routes() []route {
	return []route{
		{"GET " + clusterstate.HistoryPath, httpauth.Reader, toReadHistory, historyAPI(a).serve},
		{"GET /api/v1/component", httpauth.Reader, monitoring, a.describe},
		{"GET " + sourceFilesPath, httpauth.Reader, noACL, a.files},
		// Not for readers, like a definition: a secret under an unusual name would get through.
		{"GET /api/v1/component/details", httpauth.Admin, noACL, a.details},
		{"POST /api/v1/component/pause", httpauth.Admin, noACL, a.pause},
		{"POST /api/v1/component/resume", httpauth.Admin, noACL, a.resume},
	}
}

func noComponent(path string) error {
	return fmt.Errorf("component %.200q: %w; sluice actor tree lists the paths", path, admin.ErrNotFound)
}

func (a componentAPI) describe(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	view, err := a.state.Component(r.Context(), q.Get("topology"), q.Get("path"), q.Has("node"))
	if err == nil && view.Instances == nil {
		err = noComponent(q.Get("path"))
	}
	conclude(w, view, err)
}

// agentOf returns the running agent of a path, and the rest of the path.
func (a componentAPI) agentOf(path string) (_ *agent.Agent, component string, ok bool) {
	words := strings.SplitN(path, "/", 3)
	if len(words) < 3 || words[0] != "agent" || a.o.Agent == nil {
		return nil, "", false
	}
	running, ok := a.o.Agent(words[1])
	return running, words[2], ok
}

func (a componentAPI) details(w http.ResponseWriter, r *http.Request) {
	path := r.URL.Query().Get("path")
	auditAs(w, componentPath{fmt.Sprintf("%.200s", path)})
	if running, component, ok := a.agentOf(path); ok {
		if details, ok := cmp.Or(a.o.Diagnostics, new(diagnostics.Node)).Component(running.Components.Definition(), component); ok {
			answer(w, http.StatusOK, details)
			return
		}
	}
	conclude(w, nil, noComponent(path))
}

func (a componentAPI) pause(w http.ResponseWriter, r *http.Request) {
	var q pauseRequest
	if read(w, r, &q) {
		a.change(w, q.Path, func(g *agent.Agent, component, by string) error { return g.Pause(component, by, q.AcceptLoss) })
	}
}

func (a componentAPI) resume(w http.ResponseWriter, r *http.Request) {
	var q componentPath
	if read(w, r, &q) {
		a.change(w, q.Path, (*agent.Agent).Resume)
	}
}

func (a componentAPI) change(w http.ResponseWriter, path string, do func(g *agent.Agent, component, by string) error) {
	err := agent.ErrNoComponent
	if running, component, ok := a.agentOf(path); ok {
		err = do(running, component, cmp.Or(string(callerOf(w).Principal), "an admin"))
	}
	switch {
	case errors.Is(err, agent.ErrNoComponent):
		conclude(w, nil, noComponent(path))
	case errors.Is(err, agent.ErrPauseRefused):
		refuse(w, http.StatusUnprocessableEntity, err)
	case errors.Is(err, agent.ErrPauseMayLose):
		refuse(w, http.StatusConflict, err)
	default:
		conclude(w, struct{}{}, err)
	}
}

const (
	sourceFilesPath    = "/api/v1/component/files"
	sourceFilesDefault = 100
)

func (a componentAPI) files(w http.ResponseWriter, r *http.Request) {
	limit, ok := numberParameter(w, r, "limit", sourceFilesDefault, api.MaxFiles)
	if !ok {
		return
	}
	path := r.URL.Query().Get("path")
	running, component, ok := a.agentOf(path)
	name, isSource := strings.CutPrefix(component, "source/")
	if !ok || !isSource {
		conclude(w, nil, noComponent(path))
		return
	}
	switch list, err := running.Components.Files(name, limit); {
	case err != nil:
		conclude(w, nil, noComponent(path))
	case list == nil:
		answer(w, http.StatusOK, admin.SourceFiles{})
	default:
		answer(w, http.StatusOK, admin.SourceFiles{Listed: true, FileList: *list})
	}
}
