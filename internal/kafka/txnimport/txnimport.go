// Package txnimport is how a node gives its cluster's coordinators the transactional ids of another
// cluster: in a tagged field of DescribeTransactions, which Kafka's clients may not send.
package txnimport

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
)

// Tag holds an Import for each id of a request. In the response it is empty, and shows that the node knows it.
const Tag = 0x5354

// Outcome is what DescribeTransactions tells of an id. Its fields are stored in this order.
type Outcome struct {
	ProducerID    int64
	Epoch         int16
	State         kmsg.TransactionState
	StartedMillis int64 // of the last transaction, or -1
}

// Finished reports whether no transaction is open or being ended.
func (o Outcome) Finished() bool {
	return o.State == kmsg.TransactionStateEmpty || o.State == kmsg.TransactionStateCompleteAbort || o.Committed()
}

// Committed reports whether a repeated commit succeeds.
func (o Outcome) Committed() bool { return o.State == kmsg.TransactionStateCompleteCommit }

// Action is what a coordinator does with an id. None disturbs a producer that uses the id in this cluster.
type Action int8

// The actions.
const (
	// Register adds the id if it is missing, without an outcome.
	Register Action = iota
	// Store also sets the outcome, which must be finished.
	Store
	// StoreIfRoom is Store, but adds the id only while memory is plentiful.
	StoreIfRoom
	// Invalidate removes the stored outcome, unless it is the given one.
	Invalidate
	// InvalidateIfNoTopic removes a commit that was stored with NoTopic.
	InvalidateIfNoTopic
)

// Invalidates reports whether a only removes an outcome.
func (a Action) Invalidates() bool { return a == Invalidate || a == InvalidateIfNoTopic }

// Import is the request for one id.
type Import struct {
	Action  Action
	Outcome Outcome
	// NoTopic says that no topic knew the producer, so its application may not have moved.
	NoTopic bool
}

func (i Import) valid() bool {
	if i.Action == Store || i.Action == StoreIfRoom {
		return i.Outcome.Finished() && i.Outcome.ProducerID >= 0
	}
	return i.Action == Register || i.Action.Invalidates()
}

// Encode returns the value of Tag.
func Encode(imports []Import) []byte {
	value, _ := binary.Append(nil, binary.BigEndian, imports) // all fields have a fixed size
	return value
}

// Decode reads the value of Tag in a request with count ids.
func Decode(value []byte, count int) ([]Import, error) {
	imports := make([]Import, count)
	if n, err := binary.Decode(value, binary.BigEndian, imports); err != nil || n != len(value) {
		return nil, fmt.Errorf("%d bytes are not the imports of %d ids", len(value), count)
	}
	for _, i := range imports {
		if !i.valid() {
			return nil, fmt.Errorf("invalid import %+v", i)
		}
	}
	return imports, nil
}

// Find returns the value of Tag.
func Find(tags *kmsg.Tags) (value []byte, found bool) { return kafkatag.Find(tags, Tag) }
