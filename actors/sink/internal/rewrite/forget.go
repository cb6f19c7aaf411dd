package rewrite

import (
	"encoding/json"
	"fmt"

	"github.com/sluicehq/sluice/actors/internal/topicreader"
	"github.com/sluicehq/sluice/actors/sink/internal/landed"
)

// ForgetLost returns the changes to state after which nothing of a lost file counts as landed: the topic
// may not have its records any more. They must be committed with those of Rewind.
func ForgetLost(state map[string][]byte, partitionKey func(origin string, slot int32) string) (map[string][]byte, error) {
	inLake, err := landed.Load(state)
	if err != nil {
		return nil, err
	}
	ids := map[string][]string{} // a span does not say which one its partition had
	for _, id := range inLake.Partitions() {
		key := topicreader.KeyOf(id)
		ids[key] = append(ids[key], id)
	}
	for key, value := range state {
		if !IsLost(key) {
			continue
		}
		var span Span
		if err := json.Unmarshal(value, &span); err != nil {
			return nil, fmt.Errorf("state %s of the sink: %w", key, err)
		}
		for id, offsets := range span.Letters {
			for _, offset := range offsets {
				inLake.Remove(id, offset, offset+1)
			}
		}
		for _, r := range span.Ranges {
			for _, id := range ids[partitionKey(span.Origin, int32(r[0]))] {
				inLake.Remove(id, r[1], r[2])
			}
		}
	}
	return inLake.Changes(), nil
}
