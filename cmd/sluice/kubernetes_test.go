package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/kubernetescmd"
	"github.com/sluicehq/sluice/runtime/admin"
)

func TestAReleaseGoesOnWithoutANodeButNotWithoutSpace(t *testing.T) {
	for name, c := range map[string]struct {
		obstacle, reason string
		fails            bool
	}{
		"a cordoned node": {"", "node n3 is cordoned, so it and its partitions are left out", false},
		"a full node":     {"node n4 has no room", "node n4 has no room", true},
	} {
		t.Run(name, func(t *testing.T) {
			started := admin.BalanceStarted{Plan: &admin.BalancePlan{Obstacle: c.obstacle}}
			started.Status.State, started.Status.Reason = admin.BalanceIncomplete, c.reason
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				_ = json.NewEncoder(w).Encode(started) // the client reports a failure
			}))
			defer node.Close()
			client, err := admin.NewClient(node.URL)
			if err != nil {
				t.Fatal(err)
			}
			var stderr strings.Builder
			cmd := &cobra.Command{}
			cmd.SetContext(t.Context())
			cmd.SetErr(&stderr)
			err = kubernetescmd.Rebalance(cmd, client)
			if warned := strings.Contains(stderr.String(), c.reason); (err != nil) != c.fails || err == nil && !warned {
				t.Errorf("got %v and %q; want a failure: %v, or else a warning", err, stderr.String(), c.fails)
			}
		})
	}
}
