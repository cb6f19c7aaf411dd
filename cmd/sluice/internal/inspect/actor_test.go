//go:build long

package inspect

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/admin"
)

func TestAnActorIsNamedAsShortlyAsIsClear(t *testing.T) {
	at := func(path string, children ...admin.ActorNode) admin.ActorNode {
		return admin.ActorNode{Path: path, Children: children}
	}
	tree := at("",
		at("agent/a1", at("agent/a1/sink/k1"), at("agent/a1/sink/k2"), at("agent/a1/source/r1")),
		at("agent/a2", at("agent/a2/sink/k1")))
	for name, want := range map[string]string{
		"agent/a1/sink/k1": "agent/a1/sink/k1",
		"a2/sink/k1":       "agent/a2/sink/k1",
		"a2/k1":            "agent/a2/sink/k1",
		"k2":               "agent/a1/sink/k2",
		"sink/k2":          "agent/a1/sink/k2",
		"a2":               "agent/a2",
	} {
		if got, err := actorPath(tree, name); got != want || err != nil {
			t.Errorf("%s: got %q, %v; want %s", name, got, err, want)
		}
	}
	for name, want := range map[string]string{
		"k1":      "ambiguous; it matches agent/a1/sink/k1, agent/a2/sink/k1",
		"sink/k1": "ambiguous; it matches agent/a1/sink/k1, agent/a2/sink/k1",
		"1":       "known actors: agent/a1, agent/a1/sink/k1, ",
		"":        "known actors: agent/a1",
		"a1/k9":   "not found",
	} {
		if got, err := actorPath(tree, name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %q, %v; want an error with %q", name, got, err, want)
		}
	}
}

func TestAnErrorListsAtMostTwentyActors(t *testing.T) {
	var tree admin.ActorNode
	for i := range 1000 {
		tree.Children = append(tree.Children, admin.ActorNode{Path: fmt.Sprintf("broker/topic/t%d/0", i)})
	}
	for _, name := range []string{"k9", "0"} {
		if _, err := actorPath(tree, name); err == nil || !strings.Contains(err.Error(), "t19/0 and 980 more") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
