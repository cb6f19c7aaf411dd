package node

import (
	"strings"
	"testing"
)

func TestANodeThatReachesNoOtherNamesTheRemedy(t *testing.T) {
	one, two := []string{"a:1"}, []string{"a:1", "b:1"}
	kafkas := routeCheck{routes: one, joins: true, soleVoter: "Open the port", weakerListener: "Secure the listener"}
	for name, c := range map[string]struct {
		check     routeCheck
		states    []routeState
		refused   bool
		says, not string
	}{
		"a sole voter runs standalone": {kafkas, []routeState{routeClosed}, false, "Nothing listens at a:1. Open the port. Secure the listener", "--cluster"},
		"it has opened its port":       {kafkas, []routeState{routeSilent}, false, "this node uses no TLS between nodes. Secure the listener", "Open"},
		"a standalone node":            {routeCheck{routes: one, joins: true}, []routeState{routeClosed}, false, "SLUICE_BOOTSTRAP", "TLS"},
		"voters that are down":         {routeCheck{routes: two}, []routeState{routeClosed, routeClosed}, false, "Nothing listens at a:1, b:1", "standalone"},
		"a name and a firewall":        {routeCheck{routes: two}, []routeState{routeUnreachable, routeUnknownHost}, false, "b:1 does not resolve. a:1 cannot be reached", "listens"},
		"only the peer has TLS":        {routeCheck{routes: one}, []routeState{routeSilent}, false, "--cluster-cert", "refused"},
		"only this node has TLS":       {routeCheck{routes: one, tls: true}, []routeState{routeAnswers}, true, "and a:1 does not", "refused"},
		"another CA":                   {routeCheck{routes: one, tls: true}, []routeState{routeSilent}, true, "a CA that all trust", "frozen"},
		"another key":                  {routeCheck{routes: one}, []routeState{routeAnswers}, true, "the same --cluster-key", "TLS"},
	} {
		if got := c.check.step(c.states, c.refused); !strings.Contains(got, c.says) || strings.Contains(got, c.not) {
			t.Errorf("%s: got %q, want %q and no %q", name, got, c.says, c.not)
		}
	}
	if got := kafkas.step([]routeState{routeAnswers}, false); got != "" {
		t.Errorf("a route that is about to connect: got %q", got)
	}
}
