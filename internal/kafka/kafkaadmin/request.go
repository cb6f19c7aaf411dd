// Package kafkaadmin manages topics and groups for sluice's commands, Kafka's tools and the admin
// API, which only parse their input and word the results and typed errors. It uses only Kafka's
// protocol, so it also works on Apache Kafka.
package kafkaadmin

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// RefusedError is an error code in a broker's answer. Its text is the broker's message, if there is one.
type RefusedError struct {
	Code    error
	Message string
}

func (e *RefusedError) Error() string { return cmp.Or(e.Message, e.Code.Error()) }
func (e *RefusedError) Unwrap() error { return e.Code }

// ErrorOf returns the error fields of an answer as a RefusedError, or nil.
func ErrorOf(code int16, message *string) error {
	if code == 0 {
		return nil
	}
	return &RefusedError{kerr.ErrorForCode(code), nullable.OrEmpty(message)}
}

// RequestError says which request of an operation failed, such as "list offsets".
type RequestError struct {
	What  string
	Err   error
	Topic string // set if this topic cannot be described, most often because it does not exist
}

func (e *RequestError) Error() string { return e.What + ": " + e.Err.Error() }
func (e *RequestError) Unwrap() error { return e.Err }

func requestError(what string, err error) error {
	if err == nil {
		return nil
	}
	return &RequestError{What: what, Err: err}
}

// errNoResult keeps an empty answer from counting as a success.
var errNoResult = errors.New("the broker's answer has no result")

// Result is the answer for one of the topics or groups of a request.
type Result struct {
	Name string
	Err  error

	// Of a created topic:
	ID         string
	Partitions int32
	Replicas   int16
}

// FirstError returns err, or else the first error in results.
func FirstError(results []Result, err error) error {
	for _, r := range results {
		err = cmp.Or(err, r.Err)
	}
	return err
}

// byName sorts results, and keeps one for a name that was given twice.
func byName(results []Result) ([]Result, error) {
	if len(results) == 0 {
		return nil, errNoResult
	}
	slices.SortStableFunc(results, func(a, b Result) int { return cmp.Compare(a.Name, b.Name) })
	return slices.CompactFunc(results, func(a, b Result) bool { return a.Name == b.Name }), nil
}

// FailoverMax covers the time a cluster takes to replace a dead broker in its metadata.
const FailoverMax = 3 * time.Second

type repeatsKey struct{}

// Repeats tells a dialer that this package repeats the request of ctx, so franz-go need not.
func Repeats(ctx context.Context) bool { return ctx.Value(repeatsKey{}) != nil }

const relistEvery = 250 * time.Millisecond

// fromAllBrokers repeats an idempotent request to several brokers, for FailoverMax after
// the first partial answer: a dead broker stays in the metadata for a moment, and franz-go
// would only ask the same one again.
func fromAllBrokers[T any](ctx context.Context, list func(context.Context) (T, error)) (T, error) {
	ctx = context.WithValue(ctx, repeatsKey{}, true)
	found, err := list(ctx)
	var partial *kadm.ShardErrors
	for end := time.Now().Add(FailoverMax); errors.As(err, &partial) && time.Now().Before(end); found, err = list(ctx) {
		if !backoff.Sleep(ctx, relistEvery) {
			return found, err
		}
	}
	return found, err
}

// ListOffsets calls list for a caller that needs every partition, waiting out an election.
func ListOffsets(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error), topics []string) (kadm.ListedOffsets, error) {
	return fromAllBrokers(ctx, func(ctx context.Context) (kadm.ListedOffsets, error) { return list(ctx, topics...) })
}

// Leaderless says that err, of a list of offsets, is about partitions without a
// leader at most. These have none to tell, and the others are in the list.
func Leaderless(err error) bool {
	var some *kadm.ShardErrors
	return err == nil || errors.As(err, &some)
}
