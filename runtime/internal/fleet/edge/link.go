package edge

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/topologies"
)

// reconnect is the backoff between rounds over all addresses. Jitter halves it at most.
var reconnect = backoff.Policy{Min: 500 * time.Millisecond, Max: 10 * time.Second}

const (
	identityKey = "fleet-identity"
	// joinAttempts is how often a new host is refused before it gives up: a node may not have heard of a new token yet.
	joinAttempts = 3
)

// identity is the host's own credentials.
type identity struct {
	Name string `json:"name"`
	// Seed yields one secret for each cluster. It is stored before the first login, so a lost answer costs nothing.
	Seed  string `json:"seed"`
	Pin   string `json:"pin,omitempty"`   // of the cluster that it has joined
	Token string `json:"token,omitempty"` // the id
	fleet.Membership
}

// Host is the process behind a Link. The link calls it from one goroutine, except for Accept.
type Host interface {
	Report() fleet.Report
	// Assign says what the host should run. It must not block.
	Assign(labels map[string]string, topologies []fleet.Assignment)
	// Offline is called now and then once the cluster has been away for fleet.SilentAfter.
	Offline()
	// Accept returns a connection to the host's admin API, or nil.
	Accept() net.Conn
}

// Link keeps a host connected to one node of its cluster.
type Link struct {
	config    Config
	version   string
	release   release.Number
	log       *slog.Logger
	changed   chan struct{}
	joined    chan error
	flushes   chan chan struct{} // each is closed once a later report was answered
	ephemeral atomic.Bool        // as identity has it

	store    Store
	identity identity // belongs to Run
	dialer   dialer   // likewise

	mu        sync.Mutex
	conn      *conn         // nil while it is down
	failure   error         // why; nil before the first attempt has ended
	attempted chan struct{} // closed after that
}

// NewLink returns a link that is down.
func NewLink(c Config, version string, log *slog.Logger) *Link {
	return &Link{
		config: c, version: version, release: release.Current, log: log, dialer: newDialer(c.Proxy),
		changed: make(chan struct{}, 1), joined: make(chan error, 1), flushes: make(chan chan struct{}), attempted: make(chan struct{}),
	}
}

// Open reads or creates the host's identity. It comes before Run.
func (l *Link) Open(s Store) error {
	l.store = s
	if err := restore(s, identityKey, &l.identity); err != nil {
		return err
	}
	l.ephemeral.Store(l.identity.Ephemeral)
	switch id := &l.identity; {
	case l.renamed():
		if _, err := l.config.token(); err != nil {
			return l.cannotRename(errors.New("a new name requires a valid token in --token-file"))
		}
		return nil
	case id.Pin != "":
		offer(l.joined, nil)
		return nil
	case id.Name != l.config.Name:
		*id = identity{Name: l.config.Name, Seed: crand.Text()}
	}
	if _, err := l.config.token(); fleet.IsRefusal(err) {
		return err
	}
	return save(s, identityKey, l.identity)
}

// renamed reports whether the host has joined under another name, and the cluster has not accepted this one yet.
func (l *Link) renamed() bool { return l.identity.Pin != "" && l.identity.Name != l.config.Name }

func (l *Link) cannotRename(why error) error {
	return fleet.Refuse("the data directory belongs to host %s, not %s, and cannot be renamed: %v; to keep the old name, pass --host-name %[1]s", l.identity.Name, l.config.Name, why)
}

// flush returns when the cluster has a report that was made after the call.
func (l *Link) flush(ctx context.Context) error {
	if err := l.Failure(); err != nil {
		return err
	}
	done := make(chan struct{})
	if err := task.Send(ctx, l.flushes, done); err != nil {
		return err
	}
	return task.Wait(ctx, done)
}

// Joined yields nil once the host has credentials, or why the cluster gives it none.
func (l *Link) Joined() <-chan error { return l.joined }

// Changed has the host report soon.
func (l *Link) Changed() { task.Notify(l.changed) }

func offer[T any](c chan T, v T) {
	select {
	case c <- v:
	default:
	}
}

// Failure says why the link is down, or is nil.
func (l *Link) Failure() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failure
}

// current waits only for the first attempt to connect.
func (l *Link) current(ctx context.Context) (*conn, error) {
	if err := task.Wait(ctx, l.attempted); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.conn, l.failure
}

func (l *Link) set(c *conn, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn == nil && l.failure == nil {
		close(l.attempted)
	}
	if l.conn, l.failure = c, nil; err != nil {
		l.failure = fmt.Errorf("not connected to the cluster: %w", err)
	}
}

// Run connects, and again after each failure, until ctx ends. It calls proceed, which is as
// service.Run.Proceed, before each attempt and each report.
func (l *Link) Run(ctx context.Context, host Host, proceed func() bool) {
	defer l.set(nil, errClosed) // also after a panic, the host must not pass for connected
	lastUp, refusals := time.Now(), 0
	var logged time.Time
	for attempt := 0; proceed(); attempt++ {
		c, err := l.connectAny(ctx, host)
		if err == nil {
			began := time.Now()
			err = l.serve(ctx, c, host, proceed)
			if lastUp, logged, refusals = time.Now(), (time.Time{}), 0; lastUp.Sub(began) > time.Second {
				attempt = 0
			}
		}
		if fleet.IsRefusal(err) && l.renamed() {
			err = l.cannotRename(err)
		}
		if l.set(nil, err); ctx.Err() != nil {
			return
		}
		if fleet.IsRefusal(err) {
			if refusals++; refusals == joinAttempts {
				offer(l.joined, err)
			}
		}
		if time.Since(logged) > time.Minute || refusals == 1 && fleet.IsRefusal(err) {
			logged = time.Now()
			l.log.Warn("not connected to the cluster; retrying with backoff", "err", err)
		}
		if time.Since(lastUp) > fleet.SilentAfter {
			host.Offline()
		}
		if half := reconnect.Delay(attempt) / 2; !backoff.Sleep(ctx, half+rand.N(half)) {
			return
		}
	}
}

// connectAny tries the addresses in random order, which spreads the hosts over the nodes.
func (l *Link) connectAny(ctx context.Context, host Host) (_ *conn, failure error) {
	token, err := l.config.token()
	if err != nil && l.identity.Pin == "" {
		return nil, err
	}
	for _, i := range rand.Perm(len(l.config.Addresses)) {
		address, pin := l.config.Addresses[i], cmp.Or(l.identity.Pin, token.Pin)
		c, err := l.connect(ctx, address, pin, token, host)
		if errors.Is(err, errOtherCluster) && token.Pin != "" && token.Pin != pin { // its owner moves the host
			c, err = l.connect(ctx, address, token.Pin, token, host)
		}
		if err == nil {
			l.log.Info("connected to the cluster", "address", address, "host", l.config.Name, "labels", topologies.FormatLabels(c.welcome.Labels))
			return c, nil
		}
		if !fleet.IsRefusal(failure) {
			failure = fmt.Errorf("join %s: %w", address, err)
		}
	}
	return nil, failure
}

func (l *Link) connect(ctx context.Context, address, pin string, token fleet.Token, host Host) (*conn, error) {
	id := l.identity
	login := credentials{name: l.config.Name, secret: id.secret(pin), pin: pin}
	if token.Pin == pin {
		login.token = token.Text()
	}
	socket, err := l.dialer.open(ctx, address)
	if err != nil {
		return nil, err
	}
	c, err := dial(ctx, socket, address, login, l.config.UplinkRate, l.Changed, host.Accept)
	switch {
	case errors.Is(err, nats.ErrAuthorization) && login.token == "":
		return nil, fleet.ErrUnknownHost
	case errors.Is(err, nats.ErrAuthorization):
		return nil, fleet.ErrUnknownToken
	case err != nil:
		return nil, err
	}
	hello := fleet.Hello{
		Protocol: fleet.Protocol, Release: l.release, Version: l.version, Parts: true,
		Labels: l.config.Labels, Local: l.config.Local, JoinedWith: id.Token, Membership: id.Membership,
	}
	if id.Pin != "" && id.Pin != pin {
		hello.FormerDigest = fleet.Digest([]byte(id.secret(id.Pin)))
	}
	var response fleet.HelloResponse
	err = c.call(ctx, fleet.OpHello, hello, nil, &response)
	if err == nil {
		err = response.Check()
	}
	if err = cmp.Or(l.remember(id.after(l.config.Name, pin, response, err)), err); err != nil {
		c.close()
		return nil, err
	}
	c.welcome = response.Welcome
	c.mux.Split(l.config.Compress)
	return c, nil
}

func (id identity) secret(pin string) string { return fleet.Digest([]byte(id.Seed + pin)) }

// after returns the identity once the cluster with this pin has answered a hello under this name.
func (id identity) after(name, pin string, g fleet.HelloResponse, err error) identity {
	if refusal, ok := errors.AsType[*fleet.CallError](err); ok && refusal.Removed && pin == id.Pin {
		id.Removed = true
	}
	if err != nil {
		return id
	}
	id.Name, id.Pin, id.Token, id.Membership = name, pin, g.Token, g.Membership
	return id
}

func (l *Link) remember(id identity) error {
	if id == l.identity {
		return nil
	}
	if err := save(l.store, identityKey, id); err != nil {
		return err
	}
	l.identity = id
	l.ephemeral.Store(id.Ephemeral)
	return nil
}

// serve reports and takes orders until the connection ends.
func (l *Link) serve(ctx context.Context, c *conn, host Host, proceed func() bool) error {
	defer c.close()
	l.set(c, nil)
	var flushed chan struct{}
	for last := (fleet.Orders{}); proceed(); {
		report, orders := host.Report(), fleet.Orders{}
		report.Assigned = last.Assigned
		if err := c.call(ctx, fleet.OpReport, fit(report), nil, &orders); err != nil {
			return err
		}
		if flushed != nil {
			close(flushed)
			flushed = nil
		}
		offer(l.joined, nil)
		if orders.Assigned != last.Assigned && !l.config.Local {
			host.Assign(c.welcome.Labels, orders.Topologies)
		}
		for _, w := range orders.Warnings {
			if !slices.Contains(last.Warnings, w) {
				l.log.Warn("the cluster warns of this host", "warning", w)
			}
		}
		last = orders
		backoff.Sleep(ctx, fleet.MinReportGap)
		select {
		case <-time.After(max(orders.Interval, c.reportGap()) - fleet.MinReportGap):
		case <-l.changed:
		case flushed = <-l.flushes:
		case <-c.closed:
			return errClosed
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return ctx.Err()
}

// fit shrinks a report to the limits, keeping errors before warnings and totals before details.
func fit(r fleet.Report) fleet.Report {
	var problems []admin.HostProblem
	for _, isError := range []bool{true, false} {
		for _, p := range r.Problems {
			if p.Error == isError && len(problems) < fleet.MaxProblems {
				p.Reason = servertext.OneLine(p.Reason)
				problems = append(problems, p)
			}
		}
	}
	r.Problems = problems
	if text, _ := json.Marshal(r); len(text) > fleet.MaxReportBytes { // the call reports the error
		r.Agents, r.Topics = nil, nil
		r.Problems = append(r.Problems, admin.HostProblem{Path: "host", Reason: "its components and topics do not fit in a report, so only totals are shown"})
	}
	return r
}
