// Package sink is the actor that takes records out of a channel and delivers them.
// What a kind of sink implements is in package api; kinds.go lists the built-in kinds.
package sink

import "github.com/sluicehq/sluice/actors/sink/api"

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
