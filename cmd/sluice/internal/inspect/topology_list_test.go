//go:build long

package inspect

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
)

func TestTopologyListFitsATerminalAndBeginsWithWhatFails(t *testing.T) {
	large := deploy.Deployed{
		Name: "access-logs", Version: 1, Since: time.Now().Add(-500 * time.Hour), Files: []string{"/etc/sluice/topologies/access-logs.yaml"},
		Nodes: map[string][]deploy.Host{},
	}
	for i := range 33 {
		name := fmt.Sprint("collector-", i)
		large.Agents, large.Nodes[name] = append(large.Agents, name), []deploy.Host{{Name: fmt.Sprint("broker-", i%3), State: "alive"}}
	}
	var out strings.Builder
	if err := writeTopologyList(&out, admin.Status{Deployed: []deploy.Deployed{large, {Name: "shop", ReloadError: "bad\x1b[2J port"}}}); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(out.String(), "\n")
	for _, line := range lines {
		if len(line) > 80 || strings.Contains(line, "\x1b") {
			t.Errorf("not for a terminal: %q", line)
		}
	}
	if !strings.HasPrefix(lines[1], "shop") || !strings.Contains(lines[2], "33 agents  3 nodes") || !strings.Contains(out.String(), " port") {
		t.Errorf("got\n%s", &out)
	}
}
