package broker

import (
	"github.com/sluicehq/sluice/actors/consumer"
	"github.com/sluicehq/sluice/actors/producer"
)

// SpawnProducer starts the producer actor of one client below the broker. It
// blocks while the broker's own actor waits to be restarted.
func (b *Broker) SpawnProducer(spec producer.Spec) (producer.Ref, error) {
	return producer.Spawn(b.under, b.env.Tree, producer.Env{Partition: b.Partition, Add: b.AddToTxn}, spec)
}

// SpawnConsumer is SpawnProducer for a client that fetches.
func (b *Broker) SpawnConsumer(spec consumer.Spec) (consumer.Ref, error) {
	return consumer.Spawn(b.under, b.env.Tree, consumer.Env{Share: b.Share, TopicName: b.topicName}, spec)
}

func (b *Broker) topicName(id [16]byte) (string, bool) {
	if t, ok := b.image().TopicByID(id); ok {
		return t.Name, true
	}
	return "", false
}
