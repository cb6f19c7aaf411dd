package node

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/runtime/config"
)

func TestAnEmptyNodeWaitsForPeersThatMayHaveTheCluster(t *testing.T) {
	const year = 365 * 24 * time.Hour
	one, two, three, strangers := []int32{1}, []int32{1, 2}, []int32{1, 2, 3}, []int32{1, 2, 11, 12}
	sole, all, routes := []string{"n1"}, []string{"n1", "n2", "n3"}, []string{"b:1", "c:1"}
	voters, servers := bootstrapGate{voters: all, expect: 3}, bootstrapGate{voters: sole, routes: routes, expect: 3}
	controllers := bootstrapGate{voters: all, expect: 3, controllerOnly: true}
	for name, c := range map[string]struct {
		gate     bootstrapGate
		view     peerView
		waitsFor string
	}{
		"a node that joins":               {bootstrapGate{expect: 3}, peerView{connected: one}, ""},
		"a node that names only itself":   {bootstrapGate{voters: sole}, peerView{connected: one}, ""},
		"a voter that others dial":        {bootstrapGate{voters: sole, expect: 3}, peerView{waited: year, connected: one}, "2 more of 3 nodes"},
		"a voter that others dialed":      {bootstrapGate{voters: sole, expect: 3}, peerView{connected: three}, ""},
		"an empty majority":               {voters, peerView{waited: year, connected: two}, "n3"},
		"an empty majority, with brokers": {voters, peerView{waited: year, connected: strangers}, "n3"},
		"a voter beside a member":         {voters, peerView{waited: peersWait, connected: two, inCluster: true}, ""},
		"all voters":                      {voters, peerView{connected: three}, ""},
		"the first server":                {servers, peerView{waited: year, connected: one}, "2 of the nodes at b:1, c:1"},
		"two servers, with brokers":       {servers, peerView{waited: year, connected: strangers, routed: 1}, "1 of the nodes at b:1, c:1"},
		"a server beside a member":        {servers, peerView{connected: two, inCluster: true}, ""},
		"all servers":                     {servers, peerView{connected: three, routed: 2}, ""},
		"fewer expected":                  {bootstrapGate{voters: all, expect: 2}, peerView{waited: peersWait, connected: two}, ""},
		"nothing expected, at first":      {bootstrapGate{voters: all}, peerView{waited: peersWait, connected: two}, "n3"},
		"nothing expected, later":         {bootstrapGate{voters: all}, peerView{waited: absentWait, connected: two}, ""},
		"only routes, at first":           {bootstrapGate{voters: sole, routes: routes}, peerView{connected: one}, "2 of the nodes at b:1, c:1"},
		"only routes, later":              {bootstrapGate{voters: sole, routes: routes}, peerView{waited: absentWait, connected: one}, ""},
		"controllers, at first":           {controllers, peerView{connected: three}, "the brokers"},
		"controllers, later":              {controllers, peerView{waited: absentWait, connected: three}, ""},
		"controllers and a broker":        {controllers, peerView{connected: []int32{1, 2, 3, 11}}, ""},
	} {
		waits, why := c.gate.step(c.view)
		if waits != (c.waitsFor != "") || waits && !strings.Contains(why, "waiting for "+c.waitsFor+". ") {
			t.Errorf("%s: waits is %v (%q), want it to wait for %q", name, waits, why, c.waitsFor)
		}
	}
}

func TestASoleBootstrapVoterDoesNotWaitForItsOwnRoute(t *testing.T) {
	g := newBootstrapGate(config.Cluster{
		Listen: "0.0.0.0:6221", Advertise: "n1.example:1", Bootstrap: []string{"n1"},
		Routes: []string{"nats://127.0.0.1:6221", "nats://n1.example:1", "nats://user:secret@127.0.0.1:6222", "nats://127.0.0.1:6222"},
	})
	if want := []string{"127.0.0.1:6222"}; !slices.Equal(g.routes, want) {
		t.Errorf("it waits for %v, want %v", g.routes, want)
	}
}
