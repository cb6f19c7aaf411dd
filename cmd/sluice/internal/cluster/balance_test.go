//go:build long

package cluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/runtime/admin"
)

// balancer is a node of an earlier release, whose balance requests each start the next number of moves in passes.
type balancer struct {
	mu     sync.Mutex
	status admin.ClusterStatus
	passes []int // -1 is a refusal
	rates  []int64
}

func (b *balancer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var answer any = b.status
	switch r.URL.Path {
	case "/api/v1/cluster/throttle":
		var t admin.Throttle
		_ = json.NewDecoder(r.Body).Decode(&t) // rates shows a failure
		b.status.ThrottleBytesPerSecond, b.rates = t.BytesPerSecond, append(b.rates, t.BytesPerSecond)
	case "/api/v1/cluster/balance/start":
		http.Error(w, `{"error":"not found","kind":"not-found"}`, http.StatusNotFound)
		return
	case "/api/v1/cluster/balance":
		if b.passes[0] < 0 {
			http.Error(w, `{"error":"node n4 has no room"}`, http.StatusBadRequest)
			return
		}
		answer, b.passes = make([]admin.Move, b.passes[0]), b.passes[1:]
	}
	_ = json.NewEncoder(w).Encode(answer) // the client reports a failure
}

func TestAThrottledBalanceSaysHowItEndedAndRestoresTheRate(t *testing.T) {
	full := []admin.ClusterNode{{Name: "n2", State: "alive", Reached: true, DiskFull: &admin.FullDisk{}}}
	with := func(n admin.ClusterNode) *balancer {
		n.Name = "n3"
		return &balancer{passes: []int{0, 0}, status: admin.ClusterStatus{Nodes: []admin.ClusterNode{n}}}
	}
	stuck := func(topic string) admin.ClusterStatus {
		return admin.ClusterStatus{Moves: []admin.Move{{Topic: topic}}, Stuck: []admin.StuckPartition{{Topic: topic, Reason: "no leader"}}}
	}
	for name, c := range map[string]struct {
		node        *balancer
		wait        time.Duration
		says, rates string
	}{
		"two passes":       {&balancer{passes: []int{3, 1, 0}, status: admin.ClusterStatus{ThrottleBytesPerSecond: 7}}, time.Minute, "balanced: 4 partitions moved", "[2048 7]"},
		"no room":          {&balancer{passes: []int{3, -1}}, time.Minute, "incomplete after 3 partitions moved: node n4 has no room", "[2048 0]"},
		"a full node":      {&balancer{passes: []int{0, 0}, status: admin.ClusterStatus{Nodes: full}}, time.Minute, "node n2 was left out", "[2048 0]"},
		"another is stuck": {&balancer{passes: []int{3, 1, 0}, status: stuck("old")}, time.Minute, "4 partitions moved: partitions with another reassignment are left out\nstuck: old-0", "[2048]"},
		"a node is down":   {with(admin.ClusterNode{State: "alive"}), time.Minute, "incomplete after 0 partitions moved: node n3 is down", "[2048 0]"},
		"a drained node":   {with(admin.ClusterNode{State: "draining", Reached: true, Replicas: 1}), time.Minute, "node n3 is draining", "[2048 0]"},
		"a removed node":   {with(admin.ClusterNode{State: "gone"}), time.Minute, "balanced: 0", "[2048 0]"},
		"its own is stuck": {&balancer{passes: []int{1, 0}, status: stuck("")}, 2 * time.Second, "shows the progress\nstuck: -0: no leader", "[2048]"},
		"still moving":     {&balancer{passes: []int{1}, status: admin.ClusterStatus{Moves: make([]admin.Move, 1)}}, 0, "until: sluice cluster throttle off", "[2048]"},
	} {
		t.Run(name, func(t *testing.T) {
			node := httptest.NewServer(c.node)
			defer node.Close()
			client, err := admin.NewClient(node.URL)
			if err != nil {
				t.Fatal(err)
			}
			var out strings.Builder
			cmd := &cobra.Command{}
			cmd.SetContext(t.Context())
			cmd.SetOut(&out)
			cmd.SetErr(&out)
			err = Balance(cmd, client, BalanceFlags{Wait: c.wait, Throttle: "2KiB/s"}, "balanced")
			if got := fmt.Sprint(out.String(), err); !strings.Contains(got, c.says) {
				t.Errorf("got %q, want %q", got, c.says)
			}
			if got := fmt.Sprint(c.node.rates); got != c.rates {
				t.Errorf("the throttle was set to %s, want %s", got, c.rates)
			}
		})
	}
}
