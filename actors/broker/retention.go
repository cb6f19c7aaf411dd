package broker

import (
	"time"

	"github.com/sluicehq/sluice/actors/partition"
)

// ShortestRetention is the least time for which records or committed offsets are kept,
// and the setting that says so.
func (b *Broker) ShortestRetention() (shortest time.Duration, setting string) {
	shortest, setting = b.env.Settings.Groups.OrDefaults().OffsetsRetention, "offsets.retention.minutes"
	image := b.image()
	for _, t := range image.Topics() {
		c, err := partition.ParseConfig(b.configs(image, t))
		if err == nil && c.Delete && c.Retention.Age > 0 && c.Retention.Age < shortest {
			shortest, setting = c.Retention.Age, "retention.ms of topic "+t.Name
		}
	}
	return shortest, setting
}
