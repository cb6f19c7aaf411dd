package controller_test

import (
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/sluicehq/sluice/actors/controller"
)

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
		if err := n.AlterObjects(ctx, put("b", "1", controller.ObjectAbsent), put("a", "1", 0)); err != nil {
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
