// Package api is what a kind of sink implements and receives. Built-in kinds and
// those of a program that embeds sluice use the same contract.
//
// A kind is a [Factory] that returns a [Sink]. It may also implement [Sized],
// [Abandoner], [Durable], [Bounded], [ProblemReporter] and [Verifier], and defers
// [Env.Recover] in its goroutines.
package api

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/sink/internal/private"

	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/internal/pipeline/tablestatus"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// Factory checks the settings of a sink and returns it, ready to deliver. It is
// called at the start of every run, again with backoff after it has failed, and
// to validate a configuration (see Env.ValidateOnly).
type Factory = func(topologies.Settings, Env) (Sink, error)

// Sink writes records outside. It knows nothing of actors and may block. Its
// methods are called by one goroutine at a time, except Pending.Sync.
type Sink interface {
	// Deliver writes batch. After nil the sink answers for it (a Durable sink:
	// with the next Pending); after an error nothing of it counts, and the same
	// records come again later, perhaps cut into other batches. batch is valid
	// until Deliver returns.
	Deliver(ctx context.Context, batch *Batch) error
	// Close ends the sink, with everything delivered written as far as can be.
	Close() error
}

// Sized is a sink that says itself how many records it gets at once at the most,
// given the batch size that it is configured with.
type Sized interface {
	Sink
	Most(batch int) int
}

// Abandoner is a sink that does things of its own between its calls. Abandon
// ends that, and lets go of what is open, as the end of the process would:
// nothing more is written, renamed or committed. It comes in the place of Close
// when a run fails; the next run's sink finds what is committed.
type Abandoner interface {
	Sink
	Abandon()
}

// Durable is a sink that keeps something which must move together with the
// channel's commit, such as the lengths of its files.
type Durable interface {
	Sink
	// Pending returns what was delivered since the last call, to be made
	// durable; nil when there is nothing.
	Pending() Pending
}

// Bounded is a Durable sink of which one commit can take only so much. Full says
// that it is time: nothing more is delivered until that is handed over.
type Bounded interface {
	Durable
	Full() bool
}

// Pending is a part of what a sink has delivered.
type Pending interface {
	// Sync makes it durable (fdatasync of files and of new directories) and
	// returns the state to be committed with it. It may run beside the sink's
	// other methods. It is never tried again: an error stops the node, as a
	// failed fsync must, unless it wraps ErrUnavailable.
	Sync() (State, error)
	// Committed is called when state and channel are committed together. It may
	// rename files: whoever calls it must be free to wait for that.
	Committed()
}

// ErrUnavailable is wrapped by an error of Pending.Sync that leaves everything
// committed so far intact, such as a remote store that is down. The node goes on:
// the sink is abandoned and made again from its last committed State, with backoff.
var ErrUnavailable = errors.New("destination is unavailable")

// Revocable is a Pending that can be given up instead: GivenUp comes in the place
// of Committed, at the end of a run, for records that are offered again. The
// sink's Close takes back what it can of it.
type Revocable interface {
	Pending
	GivenUp()
}

// State is what a sink keeps between runs: small values by name. A nil value
// removes the name. It is written in the same transaction as the channel's
// commit, or by Env.Keep.
//
// Behind a topic channel the whole state has at most 32 MiB and a value 8 MiB, and each
// commit copies all of it to a lake's checkpoint, as text. Behind any other channel, one
// commit or Keep writes less than 1 MiB.
type State map[string][]byte

// Env is what a sink gets from the node it runs on.
type Env struct {
	Log    *slog.Logger // names the agent and the sink
	Agent  string
	Name   string
	Compat bool  // Flume's defects are wanted too
	State  State // as last committed
	// StateID, unless empty, is "AGENT/SINK" by the names from before any rename.
	StateID string
	// Keep commits state on its own and returns when it is durable: an intent
	// before a file's first byte, "renaming" before a rename.
	Keep func(ctx context.Context, state State) error
	// Replays is true when what was delivered and not committed comes again
	// after a crash: a file may then be cut to its committed length. Otherwise
	// it is never cut.
	Replays  bool
	Counters *Counters
	// DeadLetter takes a record that can never be delivered, with the reason;
	// the sink then counts it as done.
	DeadLetter func(batch *record.Slab, i int, code, reason string)
	// Sole says that the channel is durable and that no other sink takes from it:
	// records come in the channel's order, also after a failure or a crash.
	Sole bool
	// Portable says that State is replicated and that the next run may be on another
	// node, while this one has not noticed yet. What is committed must then not depend on
	// this node's disk, and what is not committed must not be published.
	Portable bool
	// StagingDir is a directory of this sink's own in the node's data directory, for data
	// on its way out. It may not exist yet. Backups include it.
	StagingDir string
	// ScratchDir is like StagingDir, for files that only this run needs. The node empties it when it starts.
	ScratchDir string
	// AdmitStaging, unless nil, is asked before bytes are written there, and fails while
	// the volume is nearly full.
	AdmitStaging func(bytes int) error
	// StagingCipher is nil unless the node encrypts its data directory. Open the files in
	// StagingDir with its OpenFile method, which also works on nil.
	StagingCipher *encryption.Cipher
	// Draining, unless nil, returns a context while the node stops, if StagingDir exists, and
	// otherwise nil. Close may go on sending the files in it until that context ends.
	Draining func() context.Context
	// ValidateOnly is true when only the settings are checked. The Factory must
	// open and start nothing, and the Sink that it returns is ignored. Only Log,
	// Compat and Counters are set.
	ValidateOnly bool
	// VerifyOnly is true when the sink is made for [Verifier] alone. It has no State,
	// and must create, recover and clean up nothing: another instance may be running.
	// A custom kind gets ValidateOnly with it, and looks at VerifyOnly first.
	VerifyOnly bool
	// OnPanic receives what [Env.Recover] catches. The node sets it, or a test.
	OnPanic func(value any, stack []byte)
	// Internal is for sluice's own sinks, and may change in any release.
	Internal private.Env
}

// Batch is what a sink delivers at once: runs of records, at most the sink's
// batch size in all, in the channel's order.
type Batch struct {
	Views []record.View
	// Channel and First name the batch's place in its channel, for receivers
	// that take a key against duplicates. First is -1 for a memory channel.
	// Channel stays the same when the channel is renamed.
	Channel string
	First   record.Offset
	// Places are the positions of the first records of the views; nil: the views
	// follow each other from First on.
	Places []record.Offset
	// Origin, if set, makes Places unique among all channels and nodes, also where First
	// is -1: a record keeps its origin and place when it is retried. It survives a
	// restart for a file or topic channel, and changes when the store or topic is recreated.
	Origin string
}

// Place is the position of the first record of a view, -1 for a memory channel.
func (b *Batch) Place(view int) record.Offset {
	switch {
	case b.First < 0:
		return -1
	case b.Places != nil:
		return b.Places[view]
	}
	at := b.First
	for _, v := range b.Views[:view] {
		at += record.Offset(v.Count)
	}
	return at
}

// Len is the number of records.
func (b *Batch) Len() int {
	n := 0
	for _, v := range b.Views {
		n += v.Count
	}
	return n
}

// Each calls fn for every record in order until it returns an error.
func (b *Batch) Each(fn func(s *record.Slab, i int) error) error {
	for _, v := range b.Views {
		for i := v.First; i < v.First+v.Count; i++ {
			if err := fn(v.Slab, i); err != nil {
				return err
			}
		}
	}
	return nil
}

// Counters are what a sink counts, in Flume's terms. The actor counts batches
// and drained events; the kinds count connections (files) and failures.
type Counters struct {
	ConnectionCreated, ConnectionClosed, ConnectionFailed    atomic.Int64
	BatchEmpty, BatchUnderflow, BatchComplete                atomic.Int64
	EventDrainAttempt, EventDrainSuccess                     atomic.Int64
	EventWriteFail, ChannelReadFail, DeadLetters, BytesWrote atomic.Int64
	// TimestampMissing counts records whose path needs a time that they do not
	// carry; the time at which they were read was taken.
	TimestampMissing atomic.Int64
	// UnknownFields counts the values that a Parquet schema has no column for.
	UnknownFields atomic.Int64
	// Java is for sluice: what the sink and its parts count themselves if they are Java classes.
	Java jvm.Counters
	// Lost is for sluice, which sets it before the sink starts. It may be nil.
	Lost *Losses
	// Tables is for sluice's iceberg sink.
	Tables tablestatus.Board
}
