// Package source is the actor that brings records in: it runs a source and puts
// what that reads into channels. The kinds are in internal/, their contract in api.
package source

import "github.com/sluicehq/sluice/actors/source/api"

type (
	// Source is [api.Source].
	Source = api.Source
	// Out is [api.Out].
	Out = api.Out
	// Checkpoint is [api.Checkpoint].
	Checkpoint = api.Checkpoint
	// Env is [api.Env].
	Env = api.Env
	// Counters is [api.Counters].
	Counters = api.Counters
)
