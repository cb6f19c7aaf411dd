// Package fifo keeps released names working; the code is in internal/fifo.
//
// Deprecated: this is a part of sluice's implementation, not meant for embedders. It gets no new names.
package fifo

import "github.com/sluicehq/sluice/internal/fifo"

type List[T any] = fifo.List[T]
