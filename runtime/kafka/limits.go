package kafka

import (
	"cmp"
	"math"
	"time"

	"github.com/sluicehq/sluice/internal/period"
)

// Limits bound what clients can make the node do. Zero fields take the
// defaults.
type Limits struct {
	Connecting

	Idle  time.Duration // connections.max.idle.ms: without a request
	Frame time.Duration // for a whole frame, once it has begun, and for writing an answer

	InFlight int   // requests of one connection that are not answered yet
	Unread   int64 // bytes of answers that a client has not read yet
	// ConnectionMemory bounds the frames of one connection; one frame is let
	// through however large its API allows. Memory is the budget of a server
	// without Options.Memory.
	ConnectionMemory, Memory int64

	// FetchMax bounds the records of one fetch answer, whatever the client
	// wants; the first batch is whole even so.
	FetchMax int
	// Sessions bounds the fetch sessions that are kept
	// (max.incremental.fetch.session.cache.slots).
	Sessions int
}

const (
	bytesPerSecondMin = 64 << 10 // a slower frame is overdue, and must keep moving
	stepMin           = 64 << 10 // of a frame is read before more memory is taken
)

func (l Limits) withDefaults() Limits {
	l.Connections = cmp.Or(l.Connections, 10_000)
	l.PerIP = cmp.Or(l.PerIP, 8_000)
	l.CreationRate = cmp.Or(l.CreationRate, math.MaxInt32)
	l.InFlight = cmp.Or(l.InFlight, 100)
	l.Unread = cmp.Or(l.Unread, 5<<20)
	l.ConnectionMemory = cmp.Or(l.ConnectionMemory, 64<<20) // a producer's five requests, with a megabyte for each of a dozen partitions
	l.Memory = cmp.Or(l.Memory, 512<<20)
	l.FetchMax = cmp.Or(l.FetchMax, 16<<20)
	l.Sessions = cmp.Or(l.Sessions, 1_000)
	l.Idle = cmp.Or(l.Idle, period.IdleConnections.Default)
	l.Frame = cmp.Or(l.Frame, 30*time.Second)
	return l
}

// allowance is how long n bytes may take.
func (l Limits) allowance(n int) time.Duration {
	return l.Frame + time.Duration(n)*time.Second/bytesPerSecondMin
}
