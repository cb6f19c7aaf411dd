package broker

import (
	"encoding/json"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// asMirror applies a topic's mirror object, if it has one, to the config of its partitions.
func asMirror(config *partition.Config, object controller.Object) {
	var m linkapi.MirrorPolicy
	writable := len(object.Value) == 0 || json.Unmarshal(object.Value, &m) == nil && m.State == linkapi.Promoted
	config.Cuts = cutsOf(m)
	if m.Rehearsal {
		config.Delete, config.Compact = false, false
	}
	if writable {
		return
	}
	config.Mirror = partition.MirrorStopped
	if m.State == linkapi.Mirroring {
		config.Mirror = partition.MirrorCopying
	}
	// A standby runs for years, and would otherwise keep every version of every key.
	config.Compact = config.Compact && m.Standby && m.State == linkapi.Mirroring
}

func isMirror(image *controller.Image, topic controller.TopicID) bool {
	var config partition.Config
	object, _ := image.Object(linkapi.MirrorKind, topic.String())
	asMirror(&config, object)
	return config.Mirror != partition.NotMirror
}

func cutsOf(m linkapi.MirrorPolicy) *partition.TopicCuts {
	if len(m.Cuts) == 0 {
		return nil
	}
	cuts := partition.TopicCuts{}
	for index, list := range m.Cuts {
		for _, c := range list {
			open := map[int64]record.Offset{}
			for producer, first := range c.Open {
				open[producer] = record.Offset(first)
			}
			cuts[index] = append(cuts[index], partitionlog.Cut{From: record.Offset(c.From), To: record.Offset(c.To), Epoch: c.Epoch, Open: open})
		}
	}
	return &cuts
}
