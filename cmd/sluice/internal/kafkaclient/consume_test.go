package kafkaclient

import (
	"context"
	"io"
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A member joins again by itself when its coordinator is back.
func TestAConsumerOutlivesARestartOfItsCoordinator(t *testing.T) {
	refused := &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	for _, err := range []error{refused, io.EOF, kerr.NotCoordinator, kerr.CoordinatorLoadInProgress, kerr.UnknownMemberID, context.Canceled} {
		if got := FetchError(kgo.NewErrFetch(&kgo.ErrGroupSession{Err: err})); got != nil {
			t.Errorf("a session that ended with %v ends the consumer: %v", err, got)
		}
	}
	for _, err := range []error{&kgo.ErrGroupSession{Err: kerr.GroupAuthorizationFailed}, &kgo.ErrGroupSession{Err: kerr.FencedInstanceID}, kerr.TopicAuthorizationFailed} {
		if FetchError(kgo.NewErrFetch(err)) == nil {
			t.Errorf("%v does not end the consumer", err)
		}
	}
}
