package kafka_test

import (
	"encoding/json"
	"testing"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
)

func TestOnlyTaggedFieldsAreTranslatedAndTheOriginalStays(t *testing.T) {
	type partition struct {
		Leader   int32   `broker:"id"`
		Replicas []int32 `broker:"id"`
		Epoch    int32
	}
	type report struct {
		partition
		List  []partition
		First *partition
		Named map[string]any
		None  []partition
	}
	p := partition{brokerid.Zero, []int32{2, brokerid.Zero}, brokerid.Zero}
	original := report{p, []partition{p}, &p, map[string]any{"p": p}, nil}
	text := func(v any) string {
		b, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	before := text(original)

	const shown = `"Leader":0,"Replicas":[2,0],"Epoch":1000000`
	want := `{` + shown + `,"List":[{` + shown + `}],"First":{` + shown + `},"Named":{"p":{` + shown + `}},"None":null}`
	if got := text(brokerid.InFields(original, brokerid.Of)); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if after := text(original); after != before {
		t.Errorf("the original changed to %s", after)
	}
}
