//go:build long

package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/runtime/admin"
)

// throttledNode records the rates that it is given.
type throttledNode struct {
	mu     sync.Mutex
	status admin.ClusterStatus
	rates  []int64
}

func (n *throttledNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if r.URL.Path == "/api/v1/cluster/throttle" {
		var t admin.Throttle
		_ = json.NewDecoder(r.Body).Decode(&t) // rates shows a failure
		n.status.ThrottleBytesPerSecond, n.rates = t.BytesPerSecond, append(n.rates, t.BytesPerSecond)
	}
	_ = json.NewEncoder(w).Encode(n.status) // the client reports a failure
}

func TestAThrottledCommandRestoresTheRateUnlessReplicasStillMove(t *testing.T) {
	for name, c := range map[string]struct {
		status      admin.ClusterStatus
		fails       error
		says, rates string
	}{
		"done":         {admin.ClusterStatus{ThrottleBytesPerSecond: 7}, nil, "", "[2048 7]"},
		"failed":       {admin.ClusterStatus{}, errors.New("node n4 has no room"), "node n4 has no room", "[2048 0]"},
		"still moving": {admin.ClusterStatus{Moves: make([]admin.Move, 1)}, nil, "until: sluice cluster throttle off", "[2048]"},
	} {
		t.Run(name, func(t *testing.T) {
			node := &throttledNode{status: c.status}
			server := httptest.NewServer(node)
			defer server.Close()
			client, err := admin.NewClient(server.URL)
			if err != nil {
				t.Fatal(err)
			}
			var out strings.Builder
			cmd := &cobra.Command{}
			cmd.SetContext(t.Context())
			cmd.SetErr(&out)
			err = Throttled(cmd, client, "2KiB/s", func() error { return c.fails })
			if got := fmt.Sprint(out.String(), err); !errors.Is(err, c.fails) || !strings.Contains(got, c.says) {
				t.Errorf("got %q, want %q", got, c.says)
			}
			if got := fmt.Sprint(node.rates); got != c.rates {
				t.Errorf("the throttle was set to %s, want %s", got, c.rates)
			}
		})
	}
}
