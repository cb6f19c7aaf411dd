package site

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

const growingTopic = "tills"

// growTopic adds a partition and writes to it. A disaster may have lost one of the same number.
func (d *disasters) growTopic() {
	var count int
	d.must("describe "+growingTopic, eventually(d.ctx, func(ctx context.Context) error {
		topics, err := d.active.Admin().ListTopics(ctx, growingTopic)
		if count = len(topics[growingTopic].Partitions); count == 0 {
			return fmt.Errorf("it has no partitions: %w", err)
		}
		return nil
	}))
	d.active.must("kafka-topics", "--alter", "--topic", growingTopic, "--partitions", fmt.Sprint(count+1))
	ctx, disconnect := context.WithCancel(d.ctx)
	defer disconnect()
	r := &kgo.Record{Topic: growingTopic, Partition: int32(count), Value: fmt.Append(nil, "till ", d.changes)}
	w := d.shop.sending(writeOf(r))
	d.must("write to a new partition", produce(ctx, d.active.connect(ctx), r))
	d.shop.acknowledged(w, r)
}
