package controller_test

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sluicehq/sluice/actors/controller"
)

func TestAFeatureWaitsForEveryNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		n, ctx := c.nodes[2], t.Context()
		c.wires.set(3, true)
		if err := n.Enable(ctx, controller.FeatureLinks); err == nil || !strings.Contains(err.Error(), "3 does not answer") {
			t.Errorf("with node 3 down: %v, want a refusal that names it", err)
		}
		c.wires.set(3, false)
		if err := n.Enable(ctx, "of a later version"); err == nil || !strings.Contains(err.Error(), "older version") {
			t.Errorf("a feature that the others lack: %v, want a refusal", err)
		}
		if err := n.AlterObjects(ctx, controller.ObjectChange{Kind: "link", Value: json.RawMessage("1")}); err == nil || c.changes("object") != 0 {
			t.Errorf("an object was written before any feature was enabled: %v", err)
		}
		if err := n.Enable(ctx, controller.FeatureLinks); err != nil || !n.Image().Enabled(controller.FeatureLinks) {
			t.Fatalf("with all nodes up: %v", err)
		}
		c.wires.set(3, true)
		if err := n.Enable(ctx, controller.FeatureLinks); err != nil {
			t.Errorf("an enabled feature with node 3 down: %v", err)
		}
	})
}

func TestObjectsChangeTogetherOrNotAtAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := newCluster(t, 2).nodes[2], t.Context()
		put := func(name, value string, version int64) controller.ObjectChange {
			return controller.ObjectChange{Kind: "k", Name: name, Value: json.RawMessage(value), IfVersion: version}
		}
		expect := func(image *controller.Image, want string) {
			t.Helper()
			got := ""
			for _, o := range image.Objects("k") {
				got += o.Name + string(o.Value)
			}
			if got != want {
				t.Fatalf("the objects are %q, want %q", got, want)
			}
		}
		if err := errors.Join(n.Enable(ctx, controller.FeatureLinks), n.AlterObjects(ctx, put("b", "1", controller.ObjectAbsent), put("a", "1", 0))); err != nil {
			t.Fatal(err)
		}
		first := n.Image()
		b, _ := first.Object("k", "b")
		if err := n.AlterObjects(ctx, put("a", "", 0), put("b", "2", b.Version)); err != nil {
			t.Fatal(err)
		}
		for _, stale := range []int64{b.Version, controller.ObjectAbsent} {
			if err := n.AlterObjects(ctx, put("c", "3", 0), put("b", "3", stale)); !errors.Is(err, controller.ErrObjectChanged) {
				t.Errorf("a change if at version %d: %v, want a conflict", stale, err)
			}
		}
		expect(first, "a1b1")
		expect(n.Image(), "b2")
	})
}
