package channel_test

import (
	"testing"
	"testing/synctest"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
)

func TestAnOriginLastsAsLongAsThePositionsOfItsChannel(t *testing.T) {
	tier.Medium(t)
	synctest.Test(t, origins)
}

func origins(t *testing.T) {
	// origin opens a node on dir, and takes one event from a channel.
	origin := func(dir, agent, name string, durable bool) string {
		n := channeltest.Open(t, dir)
		defer n.Close()
		spec := &channel.Spec{Agent: agent, Name: name, Capacity: 10, Store: n.Store}
		if durable {
			spec.Log = n.OpenLog(agent+"."+name, persistence.Policy{})
		}
		c := n.Spawn(spec)
		if err := n.Put(t.Context(), []string{"x"}, 0, c); err != nil {
			t.Fatal(err)
		}
		taker := c.Taker("k1")
		defer taker.Close()
		if err := taker.Await(t.Context()); err != nil {
			t.Fatal(err)
		}
		l, err := taker.Take(1)
		if err != nil || l == nil {
			t.Fatalf("Take = %v, %v", l, err)
		}
		defer l.Release()
		return l.Origin
	}
	dir := t.TempDir()
	first := origin(dir, "a1", "c1", true)
	if again := origin(dir, "a1", "c1", true); again != first {
		t.Errorf("after a restart the origin is %q, want %q", again, first)
	}
	seen := map[string]string{"": "nothing", first: "the first"}
	for what, got := range map[string]string{
		"another store":              origin(t.TempDir(), "a1", "c1", true),
		"another agent":              origin(dir, "a2", "c1", true),
		"another channel":            origin(dir, "a1", "c2", true),
		"a memory channel":           origin(dir, "a1", "m", false),
		"a restarted memory channel": origin(dir, "a1", "m", false),
	} {
		if other, taken := seen[got]; taken {
			t.Errorf("%s has the origin of %s: %q", what, other, got)
		}
		seen[got] = what
	}
}
