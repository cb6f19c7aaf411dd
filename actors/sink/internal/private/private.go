// Package private is the part of the contract in actors/sink/api that only sluice's own sinks use.
// It is not promised to programs that embed sluice.
package private

import (
	"context"
	"errors"
	"time"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/internal/faultpoint"
	"github.com/sluicehq/sluice/internal/schema"
)

// Env is api.Env.Internal. The zero value is valid.
type Env struct {
	// FlatPaths is topologies.Identity.FlatPaths, for the hdfs sink.
	FlatPaths bool
	// Checkpoints is nil without a topic channel.
	Checkpoints checkpoint.Channel
	// Rehearsal is true under sluice test. Only the sink's dead letters are looked at, and it must
	// reach no server that its settings do not name.
	Rehearsal bool
	// Faults.Now is the node's wall time, which sluice chaos can shift. It works on nil.
	Faults *faultpoint.Set
	// Schemas decodes bodies that have a schema id. It works on nil.
	Schemas *schema.Decoder
}

// DeadlineWatcher is a sink with optional work, which it cuts short so that a stop ends in time.
type DeadlineWatcher interface {
	// StopBy says when the sink must have stopped. Any goroutine may call it.
	StopBy(deadline time.Time)
}

// Merger is a sink whose tables may have second columns, such as NAME_2.
type Merger interface {
	// Merge moves the values of a column's field from its second columns and from _unknown into the
	// column, and drops the second columns. It returns when readers see that.
	//
	// It is called between two deliveries, once all that was delivered is committed. Deliveries
	// follow an error too. progress counts the bytes of files, and any goroutine may call it.
	Merge(ctx context.Context, column string, progress func(done, total int64)) (Merged, error)
}

// Merged is what a merge has done. It is zero if there was nothing to do.
type Merged struct {
	Files  int64 // rewritten
	Values int64 // moved into the column
}

// ErrNoTable is the answer of a sink whose records do not decide on its columns.
var ErrNoTable = errors.New("it keeps no table whose columns follow the records: name an iceberg sink, or an hdfs sink with the parquet serializer and no schema")

// Uploader is a sink that commits events before they are in its store. Any goroutine may call it.
type Uploader interface {
	// Unpublished counts the committed events of a topic channel whose objects do not exist yet.
	Unpublished() int64
	// CloseFiles finishes the open files, so that their upload begins.
	CloseFiles()
}

// Planner is a Durable sink that can say when to commit. It is asked where
// api.Env.Portable is set: nothing is then held in memory until the commit.
type Planner interface {
	// CommitAt is when Pending should be called next; the zero time is not before
	// more is delivered.
	CommitAt() time.Time
}

// ErrCommitFirst is the error of a Durable sink that can take the batch only after the earlier ones
// are committed. It is no failure: Pending is called, and then Deliver with the same batch.
// That call has to wait for Pending.Committed.
var ErrCommitFirst = errors.New("the earlier events must be committed first")

// Ambiguous is the error of a delivery whose remaining events were all refused. Either they are
// bad, or the destination is down or misconfigured, and only other events can tell which.
//
// The retry therefore includes later events of the channel, and may exceed the sink's batch size.
type Ambiguous struct{ Err error }

func (a Ambiguous) Error() string { return a.Err.Error() }

func (a Ambiguous) Unwrap() error { return a.Err }
