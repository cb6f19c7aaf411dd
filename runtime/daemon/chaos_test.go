package daemon_test

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
)

func TestChaosNeedsTheAdminRoleAndIsAudited(t *testing.T) {
	var logPath string
	n := groupsStart(t, func(o *daemon.Options) { o.Config.AllowChaos, logPath = true, config.AuditPath(o.Config.Dir) })
	const fault = `{"kind":"shift-clock","offset":"1s","for":"1h"}`
	n.call("bob", "chaos/inject", fault, 403, `admin role`)
	n.call("bob", "chaos", "", 200, `"faults":\[\]`)
	n.call("ops", "chaos/inject", fault, 200, `"summary":"shift-clock by 1s on n1","nodes":\["n1"\]`)
	n.call("ops", "chaos/inject", fault, 409, `still active; end it with sluice chaos heal \w+`)
	n.call("bob", "chaos", "", 200, `"kind":"shift-clock"`)
	n.call("bob", "chaos/heal", `{}`, 403, `admin role`)
	n.call("ops", "chaos/heal", `{"id":"other"}`, 404, `sluice chaos status`)
	n.call("ops", "chaos/heal", `{}`, 200, `"healed":\[\{`)
	n.call("bob", "chaos", "", 200, `"faults":\[\]`)

	n.call("ops", "chaos/inject", `{"kind":"drop","for":"soon"}`, 400, `not a duration`)
	n.call("ops", "chaos/inject", `{"kind":"drop"}`, 400, `the only node`)
	n.call("ops", "chaos/inject", `{"kind":"kill-actor","actor":"agent/none"}`, 404, `no such actor`)
	n.call("ops", "chaos/inject", `{"kind":"kill-node"}`, 400, `program that embeds it`)
	if log, err := os.ReadFile(logPath); err != nil || !strings.Contains(string(log), `\"kind\":\"shift-clock\"`) {
		t.Errorf("the audit log (%v):\n%s", err, log)
	}
}

func TestChaosNeedsTheFlagOnTheNodeAskedAndOnThoseAffected(t *testing.T) {
	tier.Long(t)
	without, with := overviewPair(t)
	until(t, "n2 hears n1", func() bool {
		s, err := api(t, with).Faults(t.Context())
		return err == nil && len(s.Unreachable) == 0
	})
	_, asked := api(t, without).InjectFault(t.Context(), chaos.Fault{Kind: chaos.Delay, Nodes: []string{"n2"}})
	_, affected := api(t, with).InjectFault(t.Context(), chaos.Fault{Kind: chaos.Partition, Groups: [][]string{{"n2"}}})
	_, healing := api(t, without).HealFaults(t.Context(), "")
	for _, err := range []error{asked, affected, healing} {
		if !errors.Is(err, admin.ErrNoChaos) || !strings.Contains(err.Error(), "node n1 was started without --allow-chaos") {
			t.Errorf("got %v, want a refusal that names n1", err)
		}
	}
	if s, err := api(t, without).Faults(t.Context()); err != nil || len(s.Faults) > 0 {
		t.Errorf("after the refusals: %+v, %v", s, err)
	}
}
