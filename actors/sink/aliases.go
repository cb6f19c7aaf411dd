// Package sink is the actor that takes records out of a channel and delivers them.
// What a kind of sink implements is in package api; kinds.go lists the built-in kinds.
package sink

import (
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/format"
	"github.com/sluicehq/sluice/actors/sink/internal/kafka"
)

// These types are defined and documented in package api.
type (
	Sink      = api.Sink
	Sized     = api.Sized
	Abandoner = api.Abandoner
	Durable   = api.Durable
	Bounded   = api.Bounded
	Pending   = api.Pending
	Revocable = api.Revocable
	State     = api.State
	Batch     = api.Batch
	Counters  = api.Counters
)

type (
	// Topics are the topics of the cluster that the node of a sink belongs to.
	Topics = kafka.Topics
	// Topic is a topic as it is now.
	Topic = kafka.Topic
	// Serializer turns records into the bytes of a file.
	Serializer = format.Serializer
)

// ErrNoTopic says that no topic can have a name, or that none with it is for
// sinks.
var ErrNoTopic = kafka.ErrNoTopic
