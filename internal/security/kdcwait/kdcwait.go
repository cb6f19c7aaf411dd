// Package kdcwait tells a silent KDC from a silent broker. franz-go gets a Kerberos ticket while
// it opens a connection, so to the sender of a request both look like its own timeout.
package kdcwait

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/sluicehq/sluice/internal/task"
)

// ErrNoTicket matches the error of a client that has reached a broker, but has no ticket for it.
var ErrNoTicket = errors.New("no Kerberos ticket")

const (
	pollEvery = 50 * time.Millisecond
	// maxExtension bounds what Within adds to a limit.
	maxExtension = time.Minute
)

// Pending returns an error that says so while the client's login waits for a KDC, and else nil.
func Pending(client *kgo.Client) error {
	mechanisms, _ := client.OptValue(kgo.SASL).([]sasl.Mechanism)
	for _, mechanism := range mechanisms {
		if kerberos, ok := mechanism.(Mechanism); ok {
			return kerberos.WaitingForKDC()
		}
	}
	return nil
}

// Explain replaces the timeout of a request by the wait for a KDC that has caused it. Any other
// error is returned as it is.
func Explain(client *kgo.Client, err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		if pending := Pending(client); pending != nil {
			return pending
		}
	}
	return err
}

// Within calls request with a time limit that does not run while the client waits for a KDC:
// that wait has the timeout of krb5.conf.
func Within(ctx context.Context, limit time.Duration, client *kgo.Client, request func(context.Context) error) error {
	ctx, stop := context.WithTimeout(ctx, limit+maxExtension)
	defer stop()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	task.Go(task.Logged(nil, "time limit of a Kafka request"), func() {
		for end := time.Now().Add(limit); ctx.Err() == nil && time.Now().Before(end); time.Sleep(pollEvery) {
			if Pending(client) != nil {
				end = end.Add(pollEvery)
			}
		}
		cancel(context.DeadlineExceeded)
	})
	err := request(ctx)
	if errors.Is(err, context.Canceled) && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return Explain(client, err)
}

// Mechanism is a SASL mechanism that can say why it waits for a KDC.
type Mechanism interface{ WaitingForKDC() error }
