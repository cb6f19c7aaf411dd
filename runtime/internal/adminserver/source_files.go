package adminserver

import (
	"net/http"
	"strings"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/runtime/admin"
)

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
