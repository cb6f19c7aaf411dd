package broker

import (
	"encoding/base64"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/tierstore"
)

// inStore reports whether the tier can refill a partition of the topic. A mirror has its source for
// that, and a rehearsal uploads nothing.
func inStore(image *controller.Image, id controller.TopicID) bool {
	t, ok := image.TopicByID(id)
	if !ok {
		return false
	}
	return (t.Tiered() || image.BackedUp() && !t.Internal) && !isMirror(image, id) && image.Fence().Kind != lineage.Rehearsal
}

// restoredHead is what a partition of a topic that was restored from the tier starts with; zero for any other.
func restoredHead(image *controller.Image, t *controller.Topic, index int32) tierstore.Head {
	o, ok := image.Object(controller.TierRestoredKind, t.ID.Hex())
	// The value is a JSON string with all heads in base64. Decoding only one keeps a start linear in the partitions.
	const width = tierstore.HeadBytes / 3 * 4
	at := len(`"`) + int(index)*width
	if !ok || at+width >= len(o.Value) || t.Partitions[index].Created != t.Partitions[0].Created {
		return tierstore.Head{}
	}
	head, _ := base64.StdEncoding.AppendDecode(nil, o.Value[at:at+width]) // ParseHead checks the length
	return tierstore.ParseHead(head)
}
