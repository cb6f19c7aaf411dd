package topicreader

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

// The journals of earlier releases lack some of the keys epoch/, starts/, last/ and copy/. The first three
// need no conversion: a position without them is checked by less, as one that was just taken back is.

// upgradePosition marks a position that has neither a copy nor a last record. Its Copy of 0 would
// otherwise mean a log that no link has made.
func upgradePosition(p *topiccopy.Position, values map[string][]byte, offsetKey string) {
	if p.Copy != 0 || p.Last.Is != nil {
		return
	}
	p.Unlabeled = new(topiccopy.Unlabeled)
	starts := startsBefore(startsIn(values, offsetKey), p.Offset)
	if len(starts) == 0 || starts[len(starts)-1] == forgottenStarts {
		return
	}
	first := starts[len(starts)-1]
	*p.Unlabeled = topiccopy.Unlabeled{
		Known: true, From: first.From, End: p.Offset, Epoch: first.Epoch,
		Is: func(r *kgo.Record) bool { return recordSum(r) == first.Sum },
	}
}

// crossedCopies describes a place at which an earlier release has read on from one copy of a topic into
// the next, or returns "". A promotion raises the leader epoch, and nothing but a new copy lowers it.
func crossedCopies(values map[string][]byte, name string, topic kadm.TopicID) string {
	if values[copyKey(topic)] != nil {
		return ""
	}
	keys := positionKeys(values, topic)
	for _, partition := range slices.Sorted(maps.Keys(keys)) {
		starts := startsIn(values, keys[partition])
		for i := 1; i < len(starts); i++ {
			if starts[i].Epoch < starts[i-1].Epoch {
				return fmt.Sprintf("an earlier release kept its offsets when a link copied topic %s again, and may have skipped records, "+
					"such as those before offset %d of partition %d; to read the topic again, see docs/pipelines/lake.md#write-a-topic-again", name, starts[i].From, partition)
			}
		}
	}
	return ""
}
