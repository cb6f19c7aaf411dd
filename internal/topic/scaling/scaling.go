// Package scaling tells a reader which partitions of a topic with scale=ordered it may read, so that
// each key stays in order. The rule is the group coordinator's; see controller.Generation.
package scaling

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

// Config is the topic config whose value is a History as JSON. A broker describes it only if it is
// asked for alone, and to anybody who may describe the topic.
const Config = "scale.history"

// OriginsConfig is Config with the whole Copy, which can be large. Config has only its Created, as readers ask after each fetch.
const OriginsConfig = "scale.history.origins"

// History is one broker's view of a topic. It may be out of date, which only holds a reader longer.
type History struct {
	Ordered    bool     `json:"ordered,omitempty"`
	Partitions int32    `json:"partitions"`
	Growths    []Growth `json:"growths,omitempty"` // oldest first
	// Copy is set for a topic that a link has made, ordered or not.
	Copy topiccopy.Copy `json:"copy,omitzero"`
	// Unknown says that the broker could not tell yet, as for a topic that was just created, or copied again.
	Unknown bool `json:"-"`
}

// Growth added the partitions from len(Seals) to before To.
type Growth struct {
	To   int32 `json:"to"`
	AtMs int64 `json:"at"`
	// Seals follow the last record of each older partition whose key may have moved; -1 until that is known.
	Seals []int64 `json:"seals"`
}

// Readable returns how many of the first partitions a reader at these offsets may read, and what any others wait for.
func (h History) Readable(offset func(partition int32) int64) (count int32, until string) {
	for _, g := range h.Growths {
		for p, seal := range g.Seals {
			switch {
			case !h.Ordered:
			case seal < 0:
				return int32(len(g.Seals)), "no producer uses the old count (scale.settle.ms)"
			case max(0, offset(int32(p))) < seal:
				return int32(len(g.Seals)), fmt.Sprintf("partition %d is read up to offset %d", p, seal)
			}
		}
	}
	return h.Partitions, "all brokers know of them"
}

// AddedMs tells a partition from an earlier one of its number, which a shrink has removed. It is 0 if unknown.
func (h History) AddedMs(partition int32) int64 {
	for _, g := range h.Growths {
		if int(partition) >= len(g.Seals) && partition < g.To {
			return g.AtMs
		}
	}
	return 0
}

// Incarnation tells apart the partitions that a topic has had under one number. It is AddedMs, or
// -1 for a partition that is older than all known growths, or 0 if unknown.
type Incarnation int64

// Incarnation is unknown for the first partition, which is never removed.
func (h History) Incarnation(partition int32) Incarnation {
	if partition == 0 || partition >= h.Partitions {
		return 0
	}
	return Incarnation(cmp.Or(h.AddedMs(partition), -1))
}

// ReplacedBy reports whether the partition was removed and added again. A shrink forgets the growths
// of the partitions that stay, so -1 replaces nothing.
func (i Incarnation) ReplacedBy(now Incarnation) bool { return i != 0 && now > 0 && now != i }

// Describe returns the histories of topics. It has none from brokers that keep none, such as Kafka's.
func Describe(ctx context.Context, client kmsg.Requestor, topics []string) (map[string]History, error) {
	return describe(ctx, client, Config, topics)
}

// DescribeOrigins is Describe with the whole Copy of each topic that has one.
func DescribeOrigins(ctx context.Context, client kmsg.Requestor, topics []string) (map[string]History, error) {
	histories, err := Describe(ctx, client, topics)
	if err != nil {
		return nil, err
	}
	copies := slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return histories[topic].Copy.Created == 0 })
	whole, err := describe(ctx, client, OriginsConfig, copies)
	if err != nil {
		return nil, err
	}
	for _, topic := range copies {
		h, answered := whole[topic]
		if !answered { // the zero History would say that the topic was never scaled
			h = unknown
		}
		histories[topic] = h
	}
	return histories, nil
}

var unknown = History{Partitions: 1, Unknown: true}

func describe(ctx context.Context, client kmsg.Requestor, config string, topics []string) (map[string]History, error) {
	request, histories := kmsg.NewPtrDescribeConfigsRequest(), map[string]History{}
	if len(topics) == 0 {
		return histories, nil
	}
	for _, topic := range topics {
		request.Resources = append(request.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{config}})
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		if lacks(ctx, client, request.Key()) {
			return histories, nil
		}
		return nil, fmt.Errorf("describe the scaling of topic %s: %w", topics[0], err)
	}
	for _, r := range response.Resources {
		if kerr.IsRetriable(kerr.ErrorForCode(r.ErrorCode)) {
			histories[r.ResourceName] = unknown
		}
		for _, c := range r.Configs {
			if c.Name != config || c.Value == nil {
				continue
			}
			var h History
			if err := json.Unmarshal([]byte(*c.Value), &h); err != nil {
				return nil, fmt.Errorf("read %s of topic %s: %w", config, r.ResourceName, err)
			}
			histories[r.ResourceName] = h
		}
	}
	return histories, nil
}

// UnknownError is for a reader that cannot go on while a topic's History is Unknown.
func UnknownError(topic string) error {
	return fmt.Errorf("a broker does not know topic %s yet, so the position in it cannot be checked", topic)
}

// lacks reports whether the broker says that it has no such request.
func lacks(ctx context.Context, client kmsg.Requestor, key int16) bool {
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, client)
	return err == nil && versions.ErrorCode == 0 &&
		!slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key })
}

// A running client keeps its position in a partition that a shrink has removed. So a later partition
// of that number continues after the offsets of its predecessor, or of one that a recovery may have lost.

// RemovedEnds is the key of a JSON list of those end offsets, by partition. It is stored under RemovedName,
// and given to the partitions like a topic config.
const RemovedEnds = "scale.removed.ends"

// RemovedName names a topic's resource of the kind inventory.Lineage.
func RemovedName(topicID [16]byte) string { return "removed/" + hex.EncodeToString(topicID[:]) }
