package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/sluicehq/sluice/internal/kafka/alpn"
	"github.com/sluicehq/sluice/runtime/internal/sharedport"
	"github.com/sluicehq/sluice/runtime/transport/internal/direct"
)

// NATS says how nodes reach each other. Without Listen and URL a node is alone.
type NATS struct {
	// Listen is HOST:PORT where the servers of other nodes reach this one's
	// (port 0: any free one), Routes where they are, as nats://HOST:PORT. One
	// of a cluster is enough, the rest is learned from it.
	Listen string
	Routes []string
	// Addresses are the HOST:PORT of other nodes, as Remember was last told. A node that is
	// not connected is dialed there until Removed reports it. Each may be nil.
	Addresses map[int32]string
	Remember  func(addresses map[int32]string)
	Removed   func(node int32) bool
	// Advertise is HOST:PORT that other servers are told of this one, where they
	// do not reach it at Listen; "" leaves that to what they see.
	Advertise string
	// Lines set to DirectOff has routes carry the records too. Otherwise they go over
	// direct connections to the Listen port of other nodes.
	Lines string
	// Clients is given the connections of Kafka's clients to Listen; see sharedport.Options.Client.
	Clients func(ctx context.Context, conn net.Conn, secure bool)
	// Key is known to all nodes of the cluster and nobody else; a server that
	// does not know it is refused. "" asks for none.
	Key string

	// URL is that of NATS servers run by somebody else, with commas between
	// them; then this node has none of its own. NKey is a file with a user's
	// seed, Credentials one as nsc writes it; a URL may hold a user and a
	// password instead.
	URL, NKey, Credentials string

	// TLS is how this node's server proves itself to others and they to it,
	// or how URL is spoken to.
	TLS *tls.Config
	// Recheck says why the certificates of an open connection to another node are no longer
	// trusted, which closes it. It is asked every second, and may be nil.
	Recheck func(sent []*x509.Certificate) error

	// Previous is set during a rolling restart that changes Key or turns TLS on.
	Previous *Previous

	// Subject is the first word of all subjects, so that two clusters may share
	// servers; "" is sluice.
	Subject string
}

// Start runs a transport over NATS.
func Start(o Options) (*Transport, error) {
	if o.Subject == "" {
		o.Subject = "sluice"
	}
	if o.Rehearsal {
		o.Subject += "-rehearsal"
	}
	if strings.ContainsAny(o.Subject, " \t\r\n.*>") {
		return nil, fmt.Errorf("transport: subject %q must be one word without dots or wildcards", o.Subject)
	}
	if o.Listen != "" && o.TLS != nil {
		o.TLS = o.TLS.Clone()
		o.TLS.NextProtos = []string{alpn.Node}
	}
	return start(o, func(o Options, t *Transport, arrive arrival) (carrier, error) {
		switch {
		case o.URL != "" && o.Listen != "":
			return nil, errors.New("set either an external NATS URL or a listen address for the embedded server, not both")
		case o.URL != "":
			return dial(o, t, arrive)
		case o.Listen != "" && o.Previous != nil:
			return migrate(o, t, arrive)
		case o.Listen != "":
			return embed(o, t, arrive)
		default:
			return alone{}, nil
		}
	})
}

// alone is the carrier of a node without others.
type alone struct{}

func (alone) publish(Lane, int32, []byte) error { return nil }
func (alone) frameMax() int                     { return 1 << 20 }
func (alone) copies() bool                      { return true }
func (alone) addr() string                      { return "" }
func (alone) close()                            {}

// wired is a carrier over NATS: each lane has a connection of its own, so that
// none waits for another.
type wired struct {
	server   *server.Server   // nil: not ours
	options  *server.Options  // of server
	acceptor *direct.Acceptor // nil: it takes no direct connections
	port     *sharedport.Port // nil: server accepts by itself
	conns    [lanes]*nats.Conn
	max      int
	prefix   [lanes]string // of subjects
	all      string        // the subject of hellos
}

const (
	reconnectWait = 100 * time.Millisecond
	serverPing    = time.Second // a server of others that is silent for three of them is left
	flushMax      = 200 * time.Millisecond
)

// connect makes the connection of each lane and listens on it. Only Publish
// and callbacks are used while it runs.
func (w *wired) connect(o Options, t *Transport, arrive arrival, url string, more func(Lane) []nats.Option) error {
	w.all = o.Subject + ".all"
	for l := range Lane(lanes) {
		w.prefix[l] = fmt.Sprintf("%s.%s.", o.Subject, l)
		options := append([]nats.Option{
			nats.Name(fmt.Sprintf("sluice node %d, %s", o.Node, l)), nats.NoEcho(),
			nats.MaxReconnects(-1), nats.ReconnectWait(reconnectWait), nats.ReconnectJitter(reconnectWait, reconnectWait),
			nats.ReconnectBufSize(-1), // what cannot be sent now is not sent late
			nats.IgnoreAuthErrorAbort(),
			nats.DisconnectErrHandler(func(_ *nats.Conn, err error) {
				if err != nil {
					t.trouble(l, err)
				}
			}),
			nats.ReconnectHandler(func(c *nats.Conn) { t.log.Info("reconnected to NATS", "lane", l, "url", c.ConnectedUrlRedacted()) }),
			nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { t.trouble(l, err) }),
		}, more(l)...)
		c, err := nats.Connect(url, options...)
		if err != nil {
			return err
		}
		w.conns[l] = c
		if w.max = int(c.MaxPayload()); w.max == 0 { // not connected yet
			w.max = payloadLeast
		}
		subjects := []string{w.prefix[l] + strconv.Itoa(int(o.Node))}
		if l == Control {
			subjects = append(subjects, w.all)
		}
		for _, subject := range subjects {
			s, err := c.Subscribe(subject, func(m *nats.Msg) { arrive(l, m.Data) })
			if err != nil {
				return err
			}
			// What waits is bounded by the windows of those who send.
			if err := s.SetPendingLimits(-1, -1); err != nil {
				return err
			}
		}
		if c.IsConnected() { // what others send from now on comes
			_ = c.FlushTimeout(flushMax)
		}
	}
	return nil
}

// payloadLeast is what any NATS server takes, as far as is known before one is
// there.
const payloadLeast = 64 << 10

// trouble logs what befalls a connection, and counts keys that are refused.
func (t *Transport) trouble(l Lane, err error) {
	if errors.Is(err, nats.ErrAuthorization) || errors.Is(err, nats.ErrAuthExpired) || errors.Is(err, nats.ErrPermissionViolation) {
		t.refuse(WrongKey, 0, "err", err)
		return
	}
	t.log.Warn("NATS", "lane", l, "err", err)
}

func (w *wired) publish(lane Lane, to int32, data []byte) error {
	subject := w.all
	if to != 0 {
		subject = w.prefix[lane] + strconv.Itoa(int(to))
	}
	return w.conns[lane].Publish(subject, data)
}

func (w *wired) frameMax() int { return w.max }
func (w *wired) copies() bool  { return true }

func (w *wired) addr() string {
	if w.server == nil || w.server.ClusterAddr() == nil {
		return ""
	}
	return w.server.ClusterAddr().String()
}

func (w *wired) close() {
	for _, c := range w.conns {
		if c == nil {
			continue
		}
		if c.IsConnected() { // so that the last hello is out
			_ = c.FlushTimeout(flushMax)
		}
		c.Close()
	}
	if w.port != nil {
		w.port.Close()
	}
	if w.server != nil {
		w.server.Shutdown()
		w.server.WaitForShutdown()
	}
	if w.acceptor != nil {
		w.acceptor.Close()
	}
}
