package adminserver

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestOnlyProbesOfAPublicNodeAreAnsweredUnderAnyDomain(t *testing.T) {
	for _, c := range []struct {
		public bool
		url    string
		want   int
	}{
		{false, "http://box:8484/api/v1/status", http.StatusOK},
		{false, "http://BOX.:8484/metrics", http.StatusOK},
		{false, "http://box.corp.example:8484/metrics", http.StatusForbidden},
		{true, "http://box.corp.example:8484/metrics", http.StatusOK},
		{true, "http://box.corp.example/livez", http.StatusOK},
		{true, "http://box.corp.example/readyz?verbose", http.StatusOK},
		{true, "http://box.corp.example:8484/api/v1/status", http.StatusForbidden},
		{true, "http://other.corp.example:8484/metrics", http.StatusForbidden},
	} {
		s := &Server{o: Options{Insecure: c.public, Hosts: []string{"box"}}}
		w := httptest.NewRecorder()
		s.guard(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).ServeHTTP(w, httptest.NewRequest(http.MethodGet, c.url, nil))
		if w.Code != c.want {
			t.Errorf("public %v, %s: got %d, want %d", c.public, c.url, w.Code, c.want)
		}
	}
}
