//go:build long

package inspect

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/admin"
)

func TestThousandsOfClientsFitOnAScreen(t *testing.T) {
	broker := admin.ActorNode{Name: "broker", Path: "broker", Kind: "broker"}
	for i := range 2000 {
		broker.Children = append(broker.Children, admin.ActorNode{
			Path: fmt.Sprint("broker/producer/", i), Kind: "producer",
			Client: &admin.ActorClient{ID: fmt.Sprintf("app-%d\x1b[2J\n", i), Peer: "192.0.2.1:4000", Topics: []string{"orders"}, BytesPerSecond: float64(i)},
		})
	}
	tree := admin.ActorNode{Children: []admin.ActorNode{broker}}
	var short, all, parent, one strings.Builder
	for _, err := range []error{
		WriteTree(&short, tree, false), WriteTree(&all, tree, true), WriteActor(&parent, broker), WriteActor(&one, broker.Children[1999]),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		text     string
		maxLines int
		want     []string
	}{
		{short.String(), 30, []string{`app-1999\x1b[2J\n`, "192.0.2.1:4000", "orders", "2.0 KiB", "1990 less busy"}},
		{all.String(), 4010, []string{`app-0\x1b`, `app-1999\x1b`}},
		{parent.String(), 20, []string{"broker/producer/1999", "1990 less busy"}},
		{one.String(), 20, []string{`app-1999\x1b[2J\n`, "192.0.2.1:4000", "orders", "2.0 KiB/s"}},
	} {
		if n := strings.Count(c.text, "\n"); n > c.maxLines || strings.Contains(c.text, "\x1b") {
			t.Errorf("%d lines, want at most %d and no raw escape:\n%.2000q", n, c.maxLines, c.text)
		}
		for _, want := range c.want {
			if !strings.Contains(c.text, want) {
				t.Errorf("no %q in:\n%.2000s", want, c.text)
			}
		}
	}
	for _, name := range []string{"k1", "broker/producer/2000"} {
		if _, err := actorPath(tree, name); err == nil || len(err.Error()) > 200 {
			t.Errorf("unknown actor %s: got %.300v, want a short error", name, err)
		}
	}
}
