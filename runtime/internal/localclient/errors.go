package localclient

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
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
