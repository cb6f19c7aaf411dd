package admin

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/actors/source/api"
)

const (
	sourceFilesPath    = "/api/v1/component/files"
	sourceFilesDefault = 100
)

// SourceFiles are the files of a source on one node or host.
type SourceFiles struct {
	// Listed is false if the source is of a kind that reads no files, or is not running.
	Listed bool `json:"listed"`
	api.FileList
}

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
	switch list, err := running.Files(name, limit); {
	case err != nil:
		conclude(w, nil, noComponent(path))
	case list == nil:
		answer(w, http.StatusOK, SourceFiles{})
	default:
		answer(w, http.StatusOK, SourceFiles{Listed: true, FileList: *list})
	}
}

// SourceFiles lists at most limit files of the source at path, such as agent/a1/source/r1.
func (c *Client) SourceFiles(ctx context.Context, path string, limit int) (SourceFiles, error) {
	return get[SourceFiles](ctx, c, sourceFilesPath+"?"+url.Values{"path": {path}, "limit": {strconv.Itoa(limit)}}.Encode())
}
