package kafka

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/scaling"
	"github.com/sluicehq/sluice/internal/topiccopy"
	"github.com/sluicehq/sluice/topologies/configs"
)

var scalingHistory = configs.Config{Name: scaling.Config, Type: configs.String, ReadOnly: true, Doc: "How the topic has grown, for sluice's own readers."}

// asksScaling reports whether q asks for nothing but a topic's history: counts and offsets, as Describe shows them.
func asksScaling(q *kmsg.DescribeConfigsRequestResource) bool {
	return q.ResourceType == kmsg.ConfigResourceTypeTopic && len(q.ConfigNames) == 1 && q.ConfigNames[0] == scaling.Config
}

// copyOf is zero unless a link has made the topic.
func copyOf(image *controller.Image, t *controller.Topic) topiccopy.Copy {
	var m struct {
		topiccopy.Copy
		State linkapi.State `json:"state"`
	}
	if o, ok := image.Object(linkapi.MirrorKind, t.ID.String()); !ok || json.Unmarshal(o.Value, &m) != nil {
		return topiccopy.Copy{}
	}
	if m.Mirroring = m.State == linkapi.Mirroring; !m.Mirroring {
		m.SourceEnds = nil
	}
	return m.Copy
}

func describeScaling(image *controller.Image, t *controller.Topic, req *kmsg.DescribeConfigsRequest) kmsg.DescribeConfigsResponseResourceConfig {
	h := scaling.History{Ordered: t.KeepsOrder(), Partitions: int32(len(t.Partitions)), Copy: copyOf(image, t)}
	for n := range len(t.Generations) - 1 {
		if g, next := t.Generations[n], t.Generations[n+1]; g.Partitions < next.Partitions {
			growth := scaling.Growth{To: next.Partitions, AtMs: g.Until}
			for _, seal := range g.Seals {
				growth.Seals = append(growth.Seals, int64(seal))
			}
			h.Growths = append(h.Growths, growth)
		}
	}
	text, _ := json.Marshal(h) // it always encodes
	return describedConfig(&scalingHistory, []controller.Value{{Name: scaling.Config, Text: string(text), Source: controller.FromTable}}, req)
}
