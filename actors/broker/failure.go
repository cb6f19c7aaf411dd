package broker

import (
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/partitionlog"
)

// Failure is an error that crosses nodes: which one it is, and what it says.
type Failure struct {
	Kind byte // 0: none
	Text string
}

// failures are the errors that callers tell apart, by their Kind. The numbers
// are never used for another error. The first that fits wins.
var failures = [...]error{
	1:  partition.ErrNotLeader,
	2:  partition.ErrFencedLeaderEpoch,
	3:  partition.ErrUnknownLeaderEpoch,
	4:  partition.ErrTooLarge,
	5:  partition.ErrInvalidTimestamp,
	6:  partition.ErrInvalidRecord,
	7:  partition.ErrNoSpace,
	8:  partition.ErrInterrupted,
	9:  partitionlog.ErrOutOfOrder,
	10: partitionlog.ErrFenced,
	11: partitionlog.ErrUnknownProducer,
	12: partitionlog.ErrTxnState,
	13: partitionlog.ErrCoordinatorFenced,
	14: partitionlog.ErrInvalid,
	15: ErrUnknownPartition,
	16: partition.ErrRetired,
	17: partition.ErrTooFew,
	18: partition.ErrMirror,
}

const failureOther = 255

func failureOf(err error) Failure {
	if err == nil {
		return Failure{}
	}
	for kind, known := range failures {
		if known != nil && errors.Is(err, known) {
			return Failure{byte(kind), err.Error()}
		}
	}
	return Failure{failureOther, err.Error()}
}

// error is what the other node failed with.
func (f Failure) error() error {
	switch {
	case f.Kind == 0:
		return nil
	case int(f.Kind) < len(failures) && failures[f.Kind] != nil:
		return &remoteError{f.Text, failures[f.Kind]}
	}
	return errors.New(f.Text)
}

// remoteError is an error of another node. Its text says already what is wrapped.
type remoteError struct {
	text string
	is   error
}

func (e *remoteError) Error() string { return fmt.Sprintf("on another node: %s", e.text) }
func (e *remoteError) Unwrap() error { return e.is }
