// Package gen keeps released names working; the code is in internal/load/gen.
//
// Deprecated: this is a part of sluice's implementation, not meant for embedders. It gets no new names.
package gen

import "github.com/sluicehq/sluice/internal/load/gen"

type Lines = gen.Lines

const (
	Full    = gen.Full
	Gig     = gen.Gig
	Quarter = gen.Quarter
	Seed    = gen.Seed
)

func New(seed uint64) *Lines { return gen.New(seed) }
