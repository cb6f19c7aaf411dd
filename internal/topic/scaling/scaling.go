// Package scaling tells a reader which partitions of a topic with scale=ordered it may read, so that
// each key stays in order. The rule is the group coordinator's; see controller.Generation.
package scaling

import (
	"cmp"
	"fmt"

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
