package scrub

import (
	"context"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// Source is what a Scrubber reads.
type Source interface {
	// Name is that of the actor, and of the stored progress.
	Name() string
	// Logs names those that a pass reads.
	Logs() []string
	// Find returns nil for a log that is gone or offline.
	Find(ctx context.Context, name string) Log
}

// Log is as a *persistence.Log.
type Log interface {
	Next() record.Offset
	Scrub(from, to record.Offset, limit int) (next record.Offset, bytes int, err error)
}

// disk is the Source of a node's own logs.
type disk struct{ *persistence.Store }

func (disk) Name() string { return "scrub" }

func (d disk) Find(_ context.Context, name string) Log {
	if l := d.FindLog(name); l != nil && l.Offline() == nil {
		return l
	}
	return nil
}
