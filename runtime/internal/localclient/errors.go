package localclient

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

type reworded struct {
	text  string
	cause error
}

func (e reworded) Error() string { return e.text }
func (e reworded) Unwrap() error { return e.cause }

// Reword returns an error with a text of its own that wraps cause. Kafka's texts name neither
// the resource nor the next step, and its codes decide the HTTP status.
func Reword(cause error, format string, args ...any) error {
	return reworded{fmt.Sprintf(format, args...), cause}
}

// Invalid returns the error of a request that cannot succeed as it is.
func Invalid(format string, args ...any) error { return Reword(kerr.InvalidRequest, format, args...) }

// ErrRefused is a connection that another node closed before it answered anything.
var ErrRefused = errors.New("a node closed the connection: it is starting or stopping")

// Explain replaces the client library's guess that TLS or SASL is missing, which these
// connections never use, with ErrRefused.
func Explain(err error) error {
	cause := err
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		cause = shards.Errs[0].Err
	}
	if guess, ok := errors.AsType[*kgo.ErrFirstReadEOF](cause); ok {
		return Reword(ErrRefused, "%s", strings.Replace(err.Error(), guess.Error(), ErrRefused.Error(), 1))
	}
	return err
}
