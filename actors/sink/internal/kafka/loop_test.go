package kafka

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestEventsStayOutOfTheirOwnTopicUnderAnyAddress(t *testing.T) {
	for name, c := range map[string]struct {
		from, topic     string
		chosen, refused bool
	}{
		"the same cluster and topic": {from: "east", topic: "orders", refused: true},
		"a mirror":                   {from: "west", topic: "orders"},
		"another topic":              {from: "east", topic: "copy"},
		"the user's choice":          {from: "east", topic: "orders", chosen: true},
	} {
		route := &kafkaRoute{log: slog.New(slog.DiscardHandler), originMark: recordfield.OriginMark("topic"), override: true}
		guard := loopGuard{chosen: c.chosen, cluster: func(context.Context) (string, error) { return "east", nil }}
		event := record.NewSlab(0)
		event.Append([]byte("x"))
		event.SetHeader(0, route.originMark, []byte("orders"))
		event.SetHeader(0, recordfield.ClusterMark, []byte(c.from))
		err := guard.check(t.Context(), route, event, 0, c.topic)
		if (err != nil) != c.refused || err != nil && !strings.Contains(err.Error(), "set another kafka.topic") {
			t.Errorf("%s: got %v, want refused: %t", name, err, c.refused)
		}
	}
}
