package kafka

import (
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

// CheckBatch validates a batch that has come by another way than Produce, and charges it to the
// principal's quota. It returns for how long the sender is to be throttled.
func (s *Server) CheckBatch(principal, topic string, b record.Batch, config *partition.Config) (time.Duration, error) {
	if err := checkBatch(b, producedZstd); err != nil {
		return 0, err
	}
	sum, err := validateFor(topic, b, config, s.o.Schemas)
	if err != nil {
		return 0, err
	}
	if !config.LogAppendTime {
		record.SetCreateTime(b, sum.MaxTimestamp)
	}
	if image := s.cluster.catalog.Controller().Image(); image.HasQuotas() && s.o.Quotas != nil {
		return s.o.Quotas.charge(image, producerRate, &client{principal: principal}, float64(len(b)), time.Now()), nil
	}
	return 0, nil
}
