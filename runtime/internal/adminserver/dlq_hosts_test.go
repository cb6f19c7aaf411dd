package adminserver

import (
	"fmt"
	"testing"

	"github.com/sluicehq/sluice/runtime/admin"
)

func TestHostsThatAreAwayKeepNoOtherFromBeingAsked(t *testing.T) {
	var hosts []admin.FleetHost
	for _, state := range []string{admin.HostSilent, admin.HostConnected} {
		for i := range dlqHostsMax + 2 {
			hosts = append(hosts, admin.FleetHost{Name: fmt.Sprint(state, i), State: state, HostSummary: admin.HostSummary{DeadLetters: int64(i)}})
		}
	}
	leftOut := map[string]string{}
	asked := hostsToAsk(hosts, leftOut)
	if len(asked) != dlqHostsMax || asked[0] != "connected1" || len(leftOut) != 2 || leftOut["connected51"] == "" || leftOut["51 hosts, such as silent1,"] == "" {
		t.Errorf("asked %v, left out %v", asked, leftOut)
	}
}
