package kafkaclient

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
)

var errUnknownHost = &net.OpError{Op: "dial", Err: &net.DNSError{Name: "kafka", IsNotFound: true}}

func TestOnlyABrokerThatMayBeStartingIsWaitedFor(t *testing.T) {
	for err, want := range map[error]bool{
		errUnknownHost: true, io.EOF: true, os.ErrDeadlineExceeded: true,
		kerr.SaslAuthenticationFailed: false, errors.New("KDC_ERR_PREAUTH_FAILED"): false,
	} {
		if got := mayBeStarting(err); got != want {
			t.Errorf("%v: waits: %t, want %t", err, got, want)
		}
	}
}

func TestWorkThatMayHaveHadAnEffectIsNotRepeated(t *testing.T) {
	for _, c := range []struct {
		err    error
		prints bool
		waits  time.Duration
	}{
		{kerr.CoordinatorNotAvailable, false, time.Minute},
		{errUnknownHost, false, time.Minute},
		{kerr.CoordinatorNotAvailable, true, 0},
		{kerr.RequestTimedOut, false, 0},
		{io.EOF, false, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			cmd, began := &cobra.Command{}, time.Now()
			cmd.SetContext(t.Context())
			cmd.SetOut(io.Discard)
			cmd.SetErr(io.Discard)
			err := askUntilReady(cmd, time.Minute, func(context.Context) error {
				if c.prints {
					cmd.Println("one group is reset")
				}
				return Refusal("reset offsets", c.err, "")
			})
			if waited := time.Since(began); !errors.Is(err, c.err) || waited != c.waits {
				t.Errorf("%v, with output: %t: got %v after %s, want that error after %s", c.err, c.prints, err, waited, c.waits)
			}
		})
	}
}

func TestALowTimeoutDoesNotShortenTheFirstAttempt(t *testing.T) {
	for limit, want := range map[time.Duration]time.Duration{time.Millisecond: adminMax, time.Minute: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			cmd, began := &cobra.Command{}, time.Now()
			cmd.SetContext(t.Context())
			cmd.SetErr(io.Discard)
			err := askUntilReady(cmd, limit, func(ctx context.Context) error {
				<-ctx.Done()
				return ctx.Err()
			})
			if waited := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || waited != want {
				t.Errorf("a limit of %s: got %v after %s, want a timeout after %s", limit, err, waited, want)
			}
		})
	}
}
