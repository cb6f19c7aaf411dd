//go:build long

package cluster

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/cobra"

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
	err = Health(cmd, c, "table", 50*time.Millisecond)
	if err == nil || !strings.HasPrefix(err.Error(), "cluster not healthy after 50ms: ") || !strings.Contains(err.Error(), "waiting for n2 and n3") {
		t.Errorf("got %v, want the time waited and the node's reason", err)
	}
}
