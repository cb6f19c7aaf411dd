package broker

import (
	"encoding/json"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/linkapi"
)

// asMirror applies a topic's mirror object, if it has one, to the config of its partitions.
func asMirror(config *partition.Config, object controller.Object) {
	var m linkapi.MirrorPolicy
	if len(object.Value) == 0 || json.Unmarshal(object.Value, &m) == nil && m.State == linkapi.Promoted {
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
