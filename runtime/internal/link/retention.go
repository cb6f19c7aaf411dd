package link

import (
	"time"

	"github.com/sluicehq/sluice/internal/linkapi"
)

// keepingCopied returns m with what its partitions need to keep the copied records as long as Kafka
// could have. A frozen topic has that from its first promotion, and a standby's source is no Kafka.
func (m mirror) keepingCopied(s *session, now time.Time) mirror {
	if m.State == linkapi.Mirroring && !m.Standby {
		m.Promotion = &linkapi.Promotion{At: now.UnixMilli(), Source: s.link.Cluster, Retention: map[string]string{
			"retention.ms":    m.config(s.Service, "retention.ms"),
			"retention.bytes": m.config(s.Service, "retention.bytes"),
		}}
	}
	return m
}

// promotionToInherit returns the Inherited of a standby's copy of m.
func (m mirror) promotionToInherit() *linkapi.InheritedPromotion {
	if m.Promotion == nil {
		return m.Inherited
	}
	return &linkapi.InheritedPromotion{Promotion: *m.Promotion, Ends: m.Ends}
}
