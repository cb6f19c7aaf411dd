// Package membudget keeps released names working; the code is in internal/membudget.
//
// Deprecated: this is a part of sluice's implementation, not meant for embedders. It gets no new names.
package membudget

import "github.com/sluicehq/sluice/internal/membudget"

type (
	Lease = membudget.Lease
	Pool  = membudget.Pool
	Stats = membudget.Stats
)

func NewPool(limit int64) *Pool { return membudget.NewPool(limit) }
