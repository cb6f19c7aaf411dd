// Package deadletter is how a run of a sink or source writes to its dead-letter queue.
package deadletter

import (
	"fmt"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// The stored types, for those who write them.
type (
	// Letter is deadletter.Letter.
	Letter = deadletter.Letter
	// Origin is deadletter.Origin.
	Origin = deadletter.Origin
	// Step is deadletter.Step.
	Step = deadletter.Step
	// Queue is deadletter.Queue.
	Queue = deadletter.Queue
)

// CodeStopped is the code of an event that was only in the memory of a component that stopped.
const CodeStopped = "stopped"

// NewLetter copies record i of batch.
func NewLetter(from Origin, batch *record.Slab, i int, code, reason string) Letter {
	return deadletter.New(from, batch, i, code, reason)
}

// Limit reads the bound of a component's queue from its settings.
func Limit(s topologies.Settings) deadletter.Limit {
	return deadletter.Limit{
		MaxBytes: s.Int64("deadLetter.maxBytes"),
		Discard:  strings.EqualFold(strings.TrimSpace(s.String("deadLetter.whenFull")), "discard"),
	}
}

// File is one run's use of a queue. It is synced before an event counts as done.
type File struct {
	queue *Queue

	mu     sync.Mutex
	broken error // a failed sync: what is on disk is unknown
}

// New writes to queue or, if that is nil, to an unbounded one at path. cipher may be nil.
func New(queue *Queue, path string, cipher *encryption.Cipher) *File {
	if queue == nil {
		queue = deadletter.Open(path, cipher)
	}
	return &File{queue: queue}
}

// Full returns an error while the component has to wait for room.
func (d *File) Full() error {
	s, err := d.queue.Stats()
	if err != nil || !s.Full || s.Discard {
		return nil // Add reports a file that cannot be read
	}
	return fmt.Errorf("the dead-letter queue is full (%d letters, %d bytes, deadLetter.maxBytes is %d); "+
		"run sluice dlq redrive or sluice dlq purge, or raise the limit", s.Letters, s.Bytes, s.MaxBytes)
}

// Add writes the letters of a batch, or none of them. It returns how many a full queue discarded.
func (d *File) Add(letters []Letter) (discarded int, err error) {
	if len(letters) == 0 {
		return 0, nil
	}
	if discarded, err = d.queue.Add(letters); err != nil {
		return 0, fmt.Errorf("write dead letters: %w", err)
	}
	return discarded, nil
}

// Sync returns nil when everything added is on disk. After one failure it never does.
func (d *File) Sync() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.broken == nil {
		d.broken = d.queue.Sync()
	}
	if d.broken != nil {
		return fmt.Errorf("write dead letters: %w", d.broken)
	}
	return nil
}
