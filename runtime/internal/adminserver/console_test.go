package adminserver

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// consoleGet asks a node with users, without logging in.
func consoleGet(target string, header ...string) *httptest.ResponseRecorder {
	s := NewFor(struct{ FakeNode }{}, Options{Log: slog.New(slog.DiscardHandler), Access: &httpauth.Guard{Required: true}})
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "http://localhost"+target, nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	s.handler.ServeHTTP(w, r)
	return w
}

func TestConsoleEmbedsEveryFileThatItRefersTo(t *testing.T) {
	reference := regexp.MustCompile(`(?:from |module: )'([^']+)'|(?:src|href)="([^"]+)"`)
	seen := map[string]bool{"/": true}
	for queue := []string{"/"}; len(queue) > 0; queue = queue[1:] {
		w := consoleGet(queue[0])
		if policy := w.Header().Get("Content-Security-Policy"); w.Code != http.StatusOK || !strings.Contains(policy, "default-src 'none'") {
			t.Errorf("%s: got %d with the policy %q", queue[0], w.Code, policy)
		}
		for _, m := range reference.FindAllStringSubmatch(w.Body.String(), -1) {
			if next := path.Join(path.Dir(queue[0]), m[1]+m[2]); path.Ext(next) != "" && !seen[next] {
				seen[next], queue = true, append(queue, next)
			}
		}
	}
	if !seen["/console/pages/flow/layout.js"] || !seen["/console/all.css"] {
		t.Errorf("the references lead only to %v", seen)
	}
	if w := consoleGet("/", "If-None-Match", consoleGet("/").Header().Get("ETag")); w.Code != http.StatusNotModified {
		t.Errorf("an unchanged page: got %d, want 304", w.Code)
	}
}

func TestConsoleLeavesUnknownPathsToTheAPI(t *testing.T) {
	for _, target := range []string{"/api/v1/nothing", "/topics", "/console/", "/console/nothing.js", "/console/README.md", "/console/%2e%2e/api.d.ts"} {
		if w := consoleGet(target); w.Code != http.StatusNotFound || !strings.Contains(w.Body.String(), `"kind":"not-found"`) {
			t.Errorf("%s: got %d %s, want a 404 in JSON", target, w.Code, w.Body)
		}
	}
}

func TestConsoleTellsAStrangerOnlyHowToLogIn(t *testing.T) {
	if got := consoleGet("/api/v1/session").Body.String(); !strings.Contains(got, `"role":"open"`) || !strings.Contains(got, `"node":"","version":""`) {
		t.Errorf("the session of a stranger: %s", got)
	}
	w := consoleGet("/api/v1/status", "X-Requested-With", "sluice-console")
	if challenge := w.Header().Get("WWW-Authenticate"); w.Code != http.StatusUnauthorized || !strings.HasPrefix(challenge, "Session") {
		t.Errorf("got %d with the challenge %q; Basic would open the browser's dialog", w.Code, challenge)
	}
}
