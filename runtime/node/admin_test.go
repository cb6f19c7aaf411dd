package node_test

import (
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
)

func TestTheReleasedAdminConstructorFindsAllPartsOfANode(t *testing.T) {
	tier.Medium(t)
	n := withKafka(t, t.TempDir(), func(c *config.Node) { c.AllowChaos = true })
	defer stop(t, n)
	localFaultInject(t, n, chaos.Fault{Kind: chaos.SlowDisk, Delay: chaos.Duration(time.Millisecond)})
	log := slog.New(slog.DiscardHandler)
	server := admin.New(admin.Options{Node: n, Deployments: admin.NewDeployments(n, nil, "", log), Log: log})
	defer func() { _ = server.Close(t.Context()) }()
	for request, want := range map[string]string{
		"GET session":           `"allowChaos":true`,
		"GET overview":          n.ClusterID(),
		"GET cluster/quorum":    n.ClusterID(),
		"GET dlq":               `"queues":[]`,
		"GET chaos":             string(chaos.SlowDisk),
		"POST cluster/throttle": "{}",
	} {
		method, path, _ := strings.Cut(request, " ")
		r, w := httptest.NewRequest(method, "http://localhost/api/v1/"+path, strings.NewReader("{}")), httptest.NewRecorder()
		r.Header.Set("Content-Type", "application/json")
		server.Handler().ServeHTTP(w, r)
		if got := w.Body.String(); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", request, got, want)
		}
	}
}
