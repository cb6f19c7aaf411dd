package kubernetes

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
)

// fakeAPI is an API server with fixed objects, which records all requests but GET.
type fakeAPI struct {
	objects     map[string]string // JSON by the path below the namespace
	writeStatus int               // 0: 200
	writes      []string          // METHOD PATH BODY
}

func (f *fakeAPI) client() *API {
	return &API{namespace: "shop", token: func() ([]byte, error) { return nil, nil }, client: &http.Client{Transport: f}}
}

func (f *fakeAPI) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	_, path, _ := strings.Cut(r.URL.Path, "/namespaces/shop/")
	switch object, found := f.objects[path]; {
	case r.Method != http.MethodGet:
		body, _ := io.ReadAll(r.Body)
		f.writes = append(f.writes, r.Method+" "+path+" "+string(body))
		w.WriteHeader(max(f.writeStatus, http.StatusOK))
	case found:
		_, _ = w.WriteString(object)
	default:
		w.WriteHeader(http.StatusNotFound)
	}
	return w.Result(), nil
}
