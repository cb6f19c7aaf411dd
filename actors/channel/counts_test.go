package channel

import (
	"testing"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestPublishedCountsHaveEachArrivalOnce(t *testing.T) {
	ref := Ref{spec: &Spec{Log: new(persistence.Log)}}
	box := &ref.spec.inbox
	if _, counted := ref.Published(); counted {
		t.Error("a channel that has not read its log has counts")
	}
	wantHeld := func(when string, want int64) {
		t.Helper()
		if s, counted := ref.Published(); !counted || s.Held != want || s.Size != want || s.Put != want {
			t.Errorf("%s: got %+v, %v; want %d events", when, s, counted, want)
		}
	}
	var build record.Builder
	build.Add(nil, []byte("a"))
	batch, err := record.Decode(build.Batch())
	if err != nil {
		t.Fatal(err)
	}
	box.publish(Snapshot{Put: 5, Held: 5, Size: 5})
	box.put(arrival{batch: batch})
	box.put(arrival{batch: batch})
	wantHeld("in the inbox", 7)
	box.next()
	wantHeld("while the actor takes one", 7)
	box.publish(Snapshot{Put: 6, Held: 6, Size: 6})
	wantHeld("after it", 7)
}
