//go:build long

package cluster

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/runtime/admin"
)

// Somebody else may cancel a reassignment, which then is no longer listed either.
func TestAReassignmentSucceedsOnlyIfItsReplicasHaveArrived(t *testing.T) {
	on := func(replicas ...int32) []admin.TopicStatus {
		return []admin.TopicStatus{{Name: "t", Partitions: []admin.PartitionStatus{{Replicas: len(replicas)}}, Assignment: [][]int32{replicas}}}
	}
	for name, c := range map[string]struct {
		topics        []admin.TopicStatus
		moved, scaled bool
	}{
		"arrived":   {on(2, 1), true, true},
		"cancelled": {on(1), false, false},
		"replaced":  {on(2, 3), false, true},
		"deleted":   {nil, false, false},
	} {
		answers := map[string]any{
			"/api/v1/cluster": admin.ClusterStatus{Nodes: []admin.ClusterNode{{Number: 1, Name: "n1"}, {Number: 2, Name: "n2"}}},
			"/api/v1/status":  admin.Status{Kafka: &admin.KafkaStatus{Topics: c.topics}},
		}
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = json.NewEncoder(w).Encode(answers[r.URL.Path]) // the client reports a failure
		}))
		t.Cleanup(node.Close)
		client, err := admin.NewClient(node.URL)
		if err != nil {
			t.Fatal(err)
		}
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		if err := Move(cmd, client, "table", []string{"t/0"}, time.Minute, []string{"n2", "n1"}, false); (err == nil) != c.moved {
			t.Errorf("%s: the move ends with %v, want success: %t", name, err, c.moved)
		}
		if err := ScaleReplicas(cmd, client, "table", "t", 2, time.Minute); (err == nil) != c.scaled {
			t.Errorf("%s: the scaling ends with %v, want success: %t", name, err, c.scaled)
		}
	}
}
