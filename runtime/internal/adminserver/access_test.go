package adminserver

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

func TestEveryRouteDeclaresARoleThatIsEnforced(t *testing.T) {
	// The server has no node, so a handler that is reached panics.
	s := NewFor(struct{ FakeNode }{}, Options{Log: slog.New(slog.DiscardHandler), Access: &httpauth.Guard{Required: true}})
	for _, to := range s.table() {
		method, path, _ := strings.Cut(to.pattern, " ")
		switch {
		case to.role.String() == "":
			t.Errorf("%s declares no role", to.pattern)
		case path == "/api/v1/session" || path == "/api/v1/login" || path == "/api/v1/logout":
			continue
		case method != http.MethodGet && to.role != httpauth.Admin:
			t.Errorf("%s needs the role %s, but only a GET may need less than admin", to.pattern, to.role)
		case path == "/livez" || path == "/readyz" || path == "/readyz/broker":
			continue
		}
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, "http://localhost"+path, strings.NewReader("{}"))
		r.Header.Set("Content-Type", "application/json")
		s.handler.ServeHTTP(w, r)
		if w.Code != http.StatusUnauthorized || w.Header().Get("WWW-Authenticate") == "" {
			t.Errorf("%s without a login: got %d %s, want 401 with a challenge", to.pattern, w.Code, w.Body)
		}
	}
}
