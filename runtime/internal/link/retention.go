package link

import (
	"time"

	"github.com/sluicehq/sluice/internal/linkapi"
)

// keepingCopied returns m with what its partitions need to keep the copied records as long as Kafka
// could have. A frozen topic has that from its first promotion, and a standby's source is no Kafka.
func (m mirror) keepingCopied(s *Service, now time.Time) mirror {
	if m.State == linkapi.Mirroring && !m.Standby {
		m.Promotion = &linkapi.Promotion{At: now.UnixMilli(), Retention: map[string]string{
			"retention.ms":    m.config(s, "retention.ms"),
			"retention.bytes": m.config(s, "retention.bytes"),
		}}
	}
	return m
}
