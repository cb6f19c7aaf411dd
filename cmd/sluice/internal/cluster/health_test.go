//go:build long

package cluster

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/runtime/admin"
)

func TestAHealthWaitThatTimesOutKeepsTheNodesReason(t *testing.T) {
	var asked atomic.Bool
	over := make(chan struct{})
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if asked.Swap(true) {
			<-over
			return
		}
		http.Error(w, `{"error":"waiting for n2 and n3"}`, http.StatusServiceUnavailable)
	}))
	defer node.Close()
	defer close(over)
	c, err := admin.NewClient(node.URL)
	if err != nil {
		t.Fatal(err)
	}
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	err = Health(cmd, c, "table", 50*time.Millisecond, admin.ClusterStatus.StopBlockers)
	if err == nil || !strings.HasPrefix(err.Error(), "cluster not healthy after 50ms: ") || !strings.Contains(err.Error(), "waiting for n2 and n3") {
		t.Errorf("got %v, want the time waited and the node's reason", err)
	}
}

func TestAHealthWaitThatBeganBeforeTheNodeGivesItsReason(t *testing.T) {
	var asked atomic.Bool
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !asked.Swap(true) {
			panic(http.ErrAbortHandler)
		}
		http.Error(w, `{"error":"waiting for n3"}`, http.StatusServiceUnavailable)
	}))
	defer node.Close()
	c, err := admin.NewClient(node.URL)
	if err != nil {
		t.Fatal(err)
	}
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	if err := Health(cmd, c, "table", 3*time.Second, admin.ClusterStatus.StopBlockers); err == nil || !strings.Contains(err.Error(), "waiting for n3") {
		t.Errorf("got %v, want the node's reason", err)
	}
}

func TestHealthPrintsEveryProblemAndFailsOnlyForThoseOfItsQuestion(t *testing.T) {
	status := admin.ClusterStatus{ID: "c", Nodes: []admin.ClusterNode{
		{Name: "n1", State: "draining", Reached: true, Problems: []health.Problem{{Cause: "stalled", Actor: "link-sync", Reason: "paused"}}},
	}}
	mux := http.NewServeMux()
	mux.HandleFunc("/api/v1/cluster", func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(status) })
	node := httptest.NewServer(mux)
	defer node.Close()
	client, err := admin.NewClient(node.URL)
	if err != nil {
		t.Fatal(err)
	}
	const drained = "warning: node n1 is drained; to end the drain: sluice cluster drain n1 --off\n"
	for _, c := range []struct {
		question   Question
		form, want string
		passes     bool
	}{
		{admin.ClusterStatus.Problems, "table", "on node n1, paused\n" + drained, false},
		{admin.ClusterStatus.StopBlockers, "table", "the next node may stop: 1 node, 0 partitions, every replica in sync\nnot waited for: on node n1, paused\n" + drained, true},
		{admin.ClusterStatus.StopBlockers, "json", "{\n  \"healthy\": false,\n  \"nextMayStop\": true,", true},
	} {
		var out strings.Builder
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		cmd.SetOut(&out)
		if err := Health(cmd, client, c.form, time.Millisecond, c.question); (err == nil) != c.passes || !strings.HasPrefix(out.String(), c.want) {
			t.Errorf("got %v and\n%s\nwant it to pass (%v) with\n%s", err, &out, c.passes, c.want)
		}
	}
}
