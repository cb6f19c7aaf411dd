package broker

import (
	"context"
	"encoding/hex"
	"fmt"

	"github.com/sluicehq/sluice/actors/controller"
)

// recoveredPrefix and its id in hexadecimal name a topic whose own name is lost.
const recoveredPrefix = "recovered-"

// recoverTopics creates a topic for the logs that a repair has left without metadata, which the
// sweep would delete. Where there are other nodes, the metadata has come from them.
func (pl *Placement) recoverTopics(ctx context.Context, image *controller.Image) error {
	if len(image.Brokers) > 1 {
		return nil
	}
	var withRecords []string
	for _, log := range pl.env.Store.RaftLogs() {
		if mayHaveRecords(log) {
			withRecords = append(withRecords, log.Name())
		}
	}
	worthKeeping := storedPartitions(withRecords)
	for id, partitions := range storedPartitions(pl.env.Store.Logs()) {
		var results []controller.Result
		var err error
		name := recoveredPrefix + hex.EncodeToString(id[:])
		switch t, known := image.TopicByID(id); {
		case !known && worthKeeping[id] == 0:
			continue
		case !known:
			results, err = pl.catalog.Controller().CreateTopics(ctx, []controller.NewTopic{{Name: name, ID: id, Partitions: partitions, Factor: 1, Configs: noCleanup(), Restored: true}}, false)
		case len(t.Partitions) < int(partitions):
			name = t.Name
			results, err = pl.catalog.Controller().CreatePartitions(ctx, []controller.MorePartitions{{Name: name, Count: partitions}}, false)
		default:
			continue
		}
		if err := controller.FirstError(results, err); err != nil {
			return fmt.Errorf("keep the records of topic %s after a repair: %w", name, err)
		}
		pl.env.Log.Warn("a repair has lost metadata of a topic; its records are kept", "topic", name, "partitions", partitions)
	}
	return nil
}

// storedPartitions is how many partitions each topic has at least, by the names of its logs.
func storedPartitions(logs []string) map[controller.TopicID]int32 {
	counts := map[controller.TopicID]int32{}
	for _, name := range logs {
		var raw []byte
		var index int32
		if _, err := fmt.Sscanf(name, "topic/%x/%d", &raw, &index); err == nil && len(raw) == len(metadataTopicID) {
			id := controller.TopicID(raw)
			counts[id] = max(counts[id], index+1)
		}
	}
	delete(counts, metadataTopicID)
	return counts
}
