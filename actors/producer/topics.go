package producer

import (
	"context"
	"errors"

	"github.com/sluicehq/sluice/actors/partition"
)

// Topics are the topics of the cluster that the node of a sink belongs to. Its methods are for
// all goroutines.
type Topics interface {
	// Here says whether servers, host:port with commas, are nodes of the cluster.
	Here(servers string) bool
	// Topic finds a topic. One that is not there is made, where the node makes
	// topics that are asked for.
	Topic(ctx context.Context, name string) (Topic, error)
	// Target finds a partition, whichever node leads it.
	Target(id partition.ID) (Target, error)
	// Feeder returns a producer id for a sink. No id is returned twice.
	Feeder(ctx context.Context) (int64, error)
}

// Topic is a topic as it is now.
type Topic struct {
	ID         [16]byte
	Partitions int32
}

// ErrNoTopic says that no topic can have a name, or that none with it is for
// sinks.
var ErrNoTopic = errors.New("a sink cannot write to this topic")
