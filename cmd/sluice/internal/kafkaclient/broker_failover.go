package kafkaclient

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/kafka/coordwait"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
)

// franz-go moves on quickly from a broker that refuses connections, but waits 20 s or more
// for one that accepts them and stays silent. This file makes the second look like the first.

const (
	// HandshakeMax is how long a broker may take to accept a connection and answer
	// ApiVersions once another broker has. It doubles with each miss, so a slow broker gets through.
	HandshakeMax = 2 * time.Second
	shunFor      = 10 * time.Second       // a hung address is not dialed
	seedGrace    = 100 * time.Millisecond // for the other bootstrap servers, after the first answer
)

var errHung = errors.New("the broker does not answer")

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// withFailover returns options with a dialer that gives up on hung brokers.
func withFailover(options []kgo.Opt) ([]kgo.Opt, error) {
	// Only a client reveals the dialer that the TLS and timeout options amount to.
	cl, err := kgo.NewClient(options...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	f := &failover{next: cl.OptValue(kgo.Dialer).(dialFunc), failures: map[string]failure{}}
	// From ApiVersions v5 on, a broker refuses a connection that was meant for another
	// (KIP-1242), as those of ViaAnyBroker are.
	versions := cl.OptValue(kgo.MaxVersions).(*kversion.Versions)
	versions.SetMaxKeyVersion(kmsg.ApiVersions.Int16(), 4)
	return slices.Concat(options, []kgo.Opt{kgo.DialTLSConfig(nil), kgo.Dialer(f.dial), kgo.MaxVersions(versions)}), nil
}

// failover tracks which broker addresses answer.
type failover struct {
	next dialFunc

	mu       sync.Mutex
	answered string // the address that last answered a handshake
	failures map[string]failure
}

// failure is what went wrong at one address.
type failure struct {
	since   time.Time // the first failure since its last answer
	hangs   int
	shunned time.Time // not dialed until then
}

type anyBrokerKey struct{}

// ViaAnyBroker marks requests for the controller. If it hangs they go to a broker that
// answers, which forwards them.
func ViaAnyBroker(ctx context.Context) context.Context {
	return context.WithValue(ctx, anyBrokerKey{}, true)
}

func (f *failover) dial(ctx context.Context, network, address string) (net.Conn, error) {
	f.mu.Lock()
	if time.Now().Before(f.failures[address].shunned) && ctx.Value(anyBrokerKey{}) != nil {
		address = f.answered
	}
	was := f.failures[address]
	f.mu.Unlock()
	hung := &net.OpError{Op: "dial", Net: network + " " + address, Err: errHung}
	if time.Now().Before(was.shunned) {
		return nil, f.failed(ctx, address, hung)
	}
	// The dial and the first answer share one deadline; giveUp ends whichever is under way.
	alive, giveUp := context.WithCancel(context.Background())
	c := &watchedConn{answered: func() { f.markAnswered(address) }}
	go f.watch(address, HandshakeMax<<min(was.hangs, 8), c, giveUp)
	dialing, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(alive, cancel)()
	conn, err := f.next(dialing, network, address)
	if err != nil {
		c.settled.Store(true)
		if alive.Err() != nil {
			err = hung
		}
		return nil, f.failed(ctx, address, err)
	}
	c.Conn = conn
	context.AfterFunc(alive, func() { _ = conn.Close() })
	return c, nil
}

// failed returns err, marked as temporary during the first FailoverMax of an outage.
// franz-go then looks up the new leader or coordinator, and otherwise fails the request.
func (f *failover) failed(ctx context.Context, address string, err error) error {
	var op *net.OpError
	if ctx.Err() != nil || !errors.As(err, &op) || op.Op != "dial" {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	is := f.failures[address]
	if is.since.IsZero() {
		is.since = time.Now()
		f.failures[address] = is
	}
	if f.answered == "" || time.Since(is.since) > kafkaadmin.FailoverMax || kafkaadmin.Repeats(ctx) {
		return err
	}
	marked := *op
	marked.Err = temporaryError(op.Err.Error())
	return &marked
}

type temporaryError string

func (e temporaryError) Error() string   { return string(e) }
func (e temporaryError) Temporary() bool { return true }

// watch calls giveUp if c is still silent after limit and another broker has answered.
// Without an alternative there is nothing to gain by leaving.
func (f *failover) watch(address string, limit time.Duration, c *watchedConn, giveUp func()) {
	for time.Sleep(limit); !c.settled.Load(); time.Sleep(seedGrace) {
		f.mu.Lock()
		leave := f.answered != "" && f.answered != address && c.settled.CompareAndSwap(false, true)
		if is := f.failures[address]; leave && time.Now().After(is.shunned) {
			is.hangs, is.shunned = is.hangs+1, time.Now().Add(shunFor)
			f.failures[address] = is
		}
		f.mu.Unlock()
		if leave {
			giveUp()
			return
		}
	}
}

func (f *failover) markAnswered(address string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.answered = address
	f.failures[address] = failure{hangs: f.failures[address].hangs}
}

// watchedConn notices the first answer. franz-go starts every connection with ApiVersions,
// so that answer never waits for records or a rebalance.
type watchedConn struct {
	net.Conn
	settled  atomic.Bool // the first read has returned, or the connection is closed
	answered func()
}

func (c *watchedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.settled.CompareAndSwap(false, true) && n > 0 {
		c.answered()
	}
	return n, err
}

func (c *watchedConn) Close() error {
	c.settled.Store(true)
	return c.Conn.Close()
}

// committedOffsets fetches a group's offsets. A new Kafka cluster has no coordinator
// until it has created its offsets topic, which outlasts franz-go's retries.
func committedOffsets(ctx context.Context, c *kadm.Client, group string) (offsets kadm.OffsetResponses, err error) {
	err = backoff.Retry(ctx, coordwait.For(kafkaTimeout), func() error {
		offsets, err = c.FetchOffsets(kadm.RequireStable(ctx), group)
		return err
	})
	return offsets, err
}
