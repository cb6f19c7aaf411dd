package admin_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
)

// partialNode has two parts of a FullNode.
type partialNode struct{ *node }

func (partialNode) AllowsChaos() bool                              { return true }
func (partialNode) Throttle(context.Context, admin.Throttle) error { return nil }

func TestAnEmbeddersNodeIsServedWithThePartsThatItHas(t *testing.T) {
	tier.Medium(t)
	basic, partial := healthy(), partialNode{healthy()}
	for _, c := range []struct {
		node               admin.Node
		method, path, want string
	}{
		{basic, http.MethodGet, "session", `"allowChaos":false`},
		{partial, http.MethodGet, "session", `"allowChaos":true`},
		{basic, http.MethodPost, "cluster/throttle", "cannot throttle"},
		{partial, http.MethodPost, "cluster/throttle", "{}"},
		{partial, http.MethodPost, "dlq/purge", "keeps no dead letters"},
		{partial, http.MethodGet, "overview", `"name":"n1"`},
	} {
		s := admin.New(admin.Options{Node: c.node, Deployments: admin.NewDeployments(c.node, load, "", quiet), Log: quiet})
		r := httptest.NewRequest(c.method, "http://localhost/api/v1/"+c.path, strings.NewReader("{}"))
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, r)
		if got := w.Body.String(); !strings.Contains(strings.ReplaceAll(got, `": `, `":`), c.want) {
			t.Errorf("%T, %s: got %s, want %s", c.node, c.path, got, c.want)
		}
	}
}
