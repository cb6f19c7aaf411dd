package fleet

import (
	"context"
	crand "crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"hash/crc32"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"golang.org/x/time/rate"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/fleet/mux"
)

const startTimeout = 15 * time.Second

// port is the NATS server that hosts dial. It is not the server of the mesh and has no route to
// it, so no permission stands between a host and the cluster's own subjects.
type port struct {
	log         *slog.Logger
	certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	// queue delays or fails a handshake, before its key exchange.
	queue func(*tls.ClientHelloInfo) (*tls.Config, error)
	admit func(client uint64, l login) bool
	// receive is called by one goroutine, and must not block.
	receive func(client uint64, payload []byte)

	password string // of the node's own connection
	server   *server.Server
	conn     atomic.Pointer[nats.Conn] // nil until hosts are served
}

func (p *port) listen(addr string) (bound string, err error) {
	// The server would report a port in use only to its log.
	probe, err := net.Listen("tcp", addr)
	if err != nil {
		return "", err
	}
	at := probe.Addr().(*net.TCPAddr)
	if err := probe.Close(); err != nil {
		return "", err
	}
	if strings.HasSuffix(addr, ":0") {
		at.Port = server.RANDOM_PORT
	}
	p.password = crand.Text()
	p.server, err = server.NewServer(&server.Options{
		Host: at.IP.String(), Port: at.Port, NoLog: true, NoSigs: true, NoSystemAccount: true, NoHeaderSupport: true,
		WriteDeadline: sessionTimeout, // a slow link is for sweep to end, which sees whether parts move
		MaxPayload:    mux.MaxMessageBytes, MaxConn: 2 * MaxHosts, MaxSubs: 1, NoSublistCache: true,
		CustomClientAuthentication: p, AuthTimeout: CallTimeout.Seconds(), TLSTimeout: HandshakeTimeout.Seconds(),
		TLSConfig: &tls.Config{MinVersion: tls.VersionTLS13, GetConfigForClient: p.queue, GetCertificate: p.certificate, SessionTicketsDisabled: true},
	})
	if err != nil {
		return "", err
	}
	if p.server.Start(); !p.server.ReadyForConnections(startTimeout) {
		return "", errors.New("the NATS server did not start")
	}
	conn, err := nats.Connect("", nats.InProcessServer(p.server), nats.Token(p.password), nats.MaxReconnects(-1), nats.Timeout(startTimeout),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
			p.log.Warn("messages of hosts were dropped; they will retry", "err", err)
		}))
	if err != nil {
		return "", err
	}
	owner := task.Logged(p.log, "fleet port")
	_, err = conn.Subscribe(upPrefix+"*", func(m *nats.Msg) {
		defer task.Recover(owner)
		client, _ := strconv.ParseUint(m.Subject[len(upPrefix):], 10, 64) // Check allows no other subject
		p.receive(client, m.Data)
	})
	err = errors.Join(err, conn.Flush())
	p.conn.Store(conn)
	return p.server.Addr().String(), err
}

// Check authenticates a NATS client, and confines it to the two subjects of its connection.
func (p *port) Check(c server.ClientAuthentication) (ok bool) {
	defer task.Recover(task.Logged(p.log, "fleet login"))
	o := c.GetOpts()
	remote, isTCP := c.RemoteAddress().(*net.TCPAddr)
	if !isTCP {
		return subtle.ConstantTimeCompare([]byte(o.Token), []byte(p.password)) == 1
	}
	up, down := Subjects(c.GetID())
	c.RegisterUser(&server.User{Permissions: &server.Permissions{
		Publish: &server.SubjectPermission{Allow: []string{up}}, Subscribe: &server.SubjectPermission{Allow: []string{down}},
	}})
	return p.admit(c.GetID(), login{o.Username, o.Password, o.Token, remote.IP.String()})
}

// send may lose the frame; the host then times out and reconnects.
func (p *port) send(client uint64, f Frame) { p.publish(client, f.Encode()) }

func (p *port) publish(client uint64, payload []byte) {
	_, down := Subjects(client)
	_ = p.conn.Load().Publish(down, payload)
}

func (p *port) isOpen(client uint64) bool { return p.server.GetClient(client) != nil }

// disconnect does not block, as flushing to a stalled host would.
func (p *port) disconnect(client uint64) {
	task.Go(task.Logged(p.log, "fleet port"), func() { _ = p.server.DisconnectClientByID(client) }) // it may be gone
}

func (p *port) close() {
	if conn := p.conn.Load(); conn != nil {
		conn.Close()
	}
	if p.server != nil {
		p.server.Shutdown()
	}
}

const (
	// A node admits its share of the fleet within admitFleetIn, and at least minAdmitRate hosts a second.
	admitFleetIn = 30 * time.Second
	minAdmitRate = 25
	maxAdmitWait = HandshakeTimeout * 2 / 3
	maxLogins    = 64 // TLS handshakes and hellos at a time
	// stalledAfter is when an unfinished handshake gives its slot to the next.
	stalledAfter = 5 * time.Second
)

var errBusy = errors.New("the node is busy with other hosts")

// admission queues new connections, so that a reconnecting fleet leaves CPU for producers.
// A host that waits costs nothing, while one that times out and retries costs another handshake.
type admission struct {
	// queues, chosen by IP address, take turns, so that one busy address keeps no other out.
	queues [64]task.Semaphore
	pace   *rate.Limiter
	logins task.Semaphore
}

func newAdmission() *admission {
	a := &admission{pace: rate.NewLimiter(minAdmitRate, minAdmitRate), logins: make(task.Semaphore, maxLogins)}
	for i := range a.queues {
		a.queues[i] = make(task.Semaphore, 1)
	}
	return a
}

// wait returns when a handshake may go on. It then has a slot until the context handshake ends.
func (a *admission) wait(ctx, handshake context.Context, ip string, hostsPerNode int) error {
	ctx, cancel := context.WithTimeout(ctx, maxAdmitWait)
	defer cancel()
	queue := a.queues[crc32.ChecksumIEEE([]byte(ip))%uint32(len(a.queues))]
	if queue.Acquire(ctx) != nil {
		return errBusy
	}
	defer queue.Release()
	a.pace.SetLimit(rate.Limit(max(minAdmitRate, float64(hostsPerNode)/admitFleetIn.Seconds())))
	if a.pace.Wait(ctx) != nil || a.logins.Acquire(ctx) != nil {
		return errBusy
	}
	held, end := context.WithTimeout(handshake, stalledAfter)
	context.AfterFunc(held, task.Guard(task.Logged(nil, "fleet handshake"), func() {
		end()
		a.logins.Release()
	}))
	return nil
}
