package kafka

import (
	"bytes"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/topic/scaling"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
	"github.com/sluicehq/sluice/topologies/configs"
)

// asksScaling reports whether q asks for nothing but a topic's history: counts and offsets, as Describe shows them.
func asksScaling(q *kmsg.DescribeConfigsRequestResource) bool {
	return q.ResourceType == kmsg.ConfigResourceTypeTopic && len(q.ConfigNames) == 1 &&
		(q.ConfigNames[0] == scaling.Config || q.ConfigNames[0] == scaling.OriginsConfig)
}

// createdOf is the Created of copyOf. It stops at that field, which precedes the large ones.
func createdOf(mirror []byte) (created int64) {
	fields := json.NewDecoder(bytes.NewReader(mirror))
	var skipped json.RawMessage
	for _, err := fields.Token(); err == nil && fields.More(); err = fields.Decode(&skipped) {
		if name, _ := fields.Token(); name == "created" {
			_ = fields.Decode(&created) // 0, like copyOf
			break
		}
	}
	return created
}

// copyOf reads a mirror object. It is zero if there is none.
func copyOf(mirror []byte) topiccopy.Copy {
	var m struct {
		topiccopy.Copy
		State linkapi.State `json:"state"`
	}
	if json.Unmarshal(mirror, &m) != nil {
		return topiccopy.Copy{}
	}
	m.Mirroring = m.State == linkapi.Mirroring
	return m.Copy
}

func describeScaling(image *controller.Image, t *controller.Topic, name string, req *kmsg.DescribeConfigsRequest) kmsg.DescribeConfigsResponseResourceConfig {
	h := scaling.History{Ordered: t.KeepsOrder(), Partitions: int32(len(t.Partitions))}
	if mirror, linked := image.Object(linkapi.MirrorKind, t.ID.String()); linked && name == scaling.OriginsConfig {
		h.Copy = copyOf(mirror.Value)
	} else if linked {
		h.Copy.Created = createdOf(mirror.Value)
	}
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
	config := configs.Config{Name: name, Type: configs.String, ReadOnly: true, Doc: "How the topic has grown, for sluice's own readers."}
	return describedConfig(&config, []controller.Value{{Name: name, Text: string(text), Source: controller.FromTable}}, req)
}
