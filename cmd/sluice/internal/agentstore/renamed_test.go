//go:build long

package agentstore

import "testing"

func TestARenamedAgentFindsItsStore(t *testing.T) {
	named := func(t *testing.T, home, name, words string, others ...string) Request {
		r := request(t, home, words)
		r.Agent.Name, r.OtherAgents = name, others
		return r
	}
	for name, c := range map[string]struct {
		words  string
		others []string
		same   bool
	}{
		"renamed":                  {"a/f /in h", nil, true},
		"the first is in the file": {"a/f /in h", []string{"a1"}, false},
		"another file":             {"b/f /in h", nil, false},
		"another source":           {"a/f /in2 h", nil, false},
		"another sink":             {"a/f /in h2", nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			home := enterHome(t)
			first := run(t, named(t, home, "a1", "a/f /in h"))
			if second := run(t, named(t, home, "web", c.words, c.others...)); (second == first) != c.same {
				t.Errorf("a1 has %s, and web %s", first, second)
			}
		})
	}
	t.Run("and keeps it", func(t *testing.T) {
		home := enterHome(t)
		first := run(t, named(t, home, "a1", "a/f /in h"))
		for _, step := range [][2]string{{"web", "a/f /in h"}, {"a1", "a/f /in h"}, {"web", "a/f /in h"}, {"web", "a/f /in2 h"}} {
			if got := run(t, named(t, home, step[0], step[1])); got != first {
				t.Fatalf("%v has %s, want %s", step, got, first)
			}
		}
		if got := run(t, named(t, home, "a1", "a/f /in3 h", "web")); got == first {
			t.Errorf("a new agent of the old name has %s too", got)
		}
	})
}
