package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/peeruid"
	"github.com/sluicehq/sluice/runtime/internal/sharedport"
	"github.com/sluicehq/sluice/runtime/kafka"
)

// A client waits controllerWait for a node that starts or has lost its majority. Turning it away
// ends a tool even if it knows other controllers.
const (
	controllerWait = 5 * time.Second
	controllerPoll = 50 * time.Millisecond
)

// controllerPort serves Kafka's admin clients on the controller listener, as its plan allows. The
// connections come from the transport, or from a port of its own if the node has no cluster port.
//
// The plain fields do not change after Open. mu guards stops.
type controllerPort struct {
	controllerPlan
	env     *environment
	cluster *membership
	tls     *kafka.TLS // nil on a listener without TLS

	url    atomic.Pointer[string]       // LISTENER://HOST:PORT, once the port is open
	server atomic.Pointer[kafka.Server] // nil until the node serves

	mu    sync.Mutex
	stops []func()
}

// newControllerPort does not fail: a node needs less of the listener's settings than a client does.
func newControllerPort(env *environment, cluster *membership, sec *nodeSecurity) *controllerPort {
	p := &controllerPort{controllerPlan: planController(env.Config), env: env, cluster: cluster}
	if p.listener.Listen == "" {
		return p
	}
	var err error
	if p.listener.Protocol.TLS() {
		props := listenerProps(env.Config.Kafka, p.listener)
		if env.Config.Cluster.KeystoreOf == p.listener.Name {
			props = peerProps(env.Config) // a node that --cluster-crl revokes must not return as a client
		}
		p.tls, err = sec.serverTLS(props, p.listener.Protocol)
	}
	if err == nil && p.listener.Protocol.SASL() {
		_, err = offlineSASL().Listener(listenerProps(env.Config.Kafka, p.listener))
		err = cmp.Or(env.Config.ServerProperties.Controller.Flaw, err) // only a file gives it SASL
	}
	if err != nil {
		env.Log.Warn("the controller listener refuses Kafka's tools", "listener", p.listener.Name, "err", err)
		p.refusal, p.healthChecks = fmt.Sprintf("the settings of listener %s cannot be used; see the node's log", p.listener.Name), false
	}
	return p
}

// opened notes the address that the port has got.
func (p *controllerPort) opened(addr string) {
	_, actual, _ := net.SplitHostPort(addr)
	wanted := cmp.Or(p.listener.Advertise, p.listener.Listen)
	host, port, err := net.SplitHostPort(wanted)
	if err != nil { // --cluster-advertise may lack the port
		host = wanted
	}
	if err != nil || port == "0" {
		port = actual
	}
	host, number, err := advertised(net.JoinHostPort(host, port), "")
	if err != nil {
		p.env.Log.Warn("the controller listener has no address to advertise", "err", err)
		return
	}
	url := p.listener.Name + "://" + net.JoinHostPort(host, strconv.Itoa(int(number)))
	p.url.Store(&url)
	if met := p.cluster.meeting; met != nil && p.refusal == "" {
		met.transport.AnnounceController(url)
	}
}

// urlOf is kafka.Options.Controllers.
func (p *controllerPort) urlOf(node int32) string {
	if url := p.url.Load(); node == p.env.Config.BrokerID() && url != nil && p.serves() {
		return *url
	}
	if met := p.cluster.meeting; met != nil {
		return met.transport.ControllerOf(node)
	}
	return ""
}

func (p *controllerPort) serves() bool { return p.refusal == "" || p.healthChecks }

// start is called once the broker serves.
func (p *controllerPort) start(ks *kafkaService) error {
	if p.listener.Listen == "" {
		return nil
	}
	if p.serves() {
		if err := p.startServer(ks); err != nil {
			return fmt.Errorf("listener %s: %w", p.listener.Name, err)
		}
	}
	if p.env.Config.Cluster.Listen != "" {
		return nil
	}
	l, err := net.Listen("tcp", p.listener.Listen)
	if err != nil { // nothing but the tools needs it
		p.env.Log.Warn("running without the controller listener", "listener", p.listener.Name, "err", err)
		return nil
	}
	p.opened(l.Addr().String())
	p.onStop(sharedport.Serve(l, sharedport.Options{Client: p.admit, Log: p.env.Log}).Close)
	return nil
}

func (p *controllerPort) startServer(ks *kafkaService) (err error) {
	b := p.cluster.Broker()
	o := ks.serverOptions(b, kafka.Options{Listener: p.listener.Name, Role: kafka.ControllerRole, TLS: p.tls, Tokens: ks.tokens.current.Load()})
	if p.healthChecks {
		o.Role = kafka.QuorumRole
		o.Controllers = func(node int32) string { // the others may be on other machines
			if node != b.Catalog.Node() {
				return ""
			}
			return p.urlOf(node)
		}
	}
	if login := p.listener; login.Protocol.SASL() {
		login.Protocol = security.SASLPlaintext // TLS is loaded already
		if o, err = ks.security.listenerOptions(login, o); err != nil {
			return err
		}
	}
	given := ks.brokerSettings().Configs
	limits := func(i *controller.Image) kafka.Connecting {
		return brokerConfigs{i, b.Catalog.Node(), given}.connecting(p.listener.Name)
	}
	o.Limits.Connecting = limits(b.Catalog.Controller().Image())
	server := kafka.New(o)
	p.onStop(b.Catalog.Controller().Watch(func(i *controller.Image) { server.SetConnecting(limits(i)) }))
	p.server.Store(server)
	return nil
}

func (p *controllerPort) onStop(stop func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stops = append(p.stops, stop)
}

// close lets clients have the answers that have begun, until ctx ends.
func (p *controllerPort) close(ctx context.Context) {
	p.mu.Lock()
	stops := p.stops
	p.stops = nil
	p.mu.Unlock()
	if server := p.server.Load(); server != nil {
		_ = server.Close(ctx) // it fails only by cutting off what took too long
	}
	for _, stop := range stops {
		stop()
	}
}

// admit serves a client, or tells it why not.
func (p *controllerPort) admit(ctx context.Context, conn net.Conn, secure bool) {
	if secure && p.tls == nil {
		kafka.TurnAwayTLS(conn)
		return
	}
	healthCheck := p.healthChecks && fromOwnUser(conn)
	var why string
	switch {
	case p.refusal != "" && !healthCheck:
		why = p.refusal
	case !secure && p.tls != nil:
		why = fmt.Sprintf("this controller listener uses TLS; set security.protocol=%s in --command-config", p.listener.Protocol)
	default:
		why = p.awaitService(ctx)
	}
	switch {
	case why == "":
		p.server.Load().Admit(conn)
	case secure:
		kafka.TurnAway(tls.Server(conn, p.tls.Certs.Config()), why)
	default:
		kafka.TurnAway(conn, why)
	}
}

// fromOwnUser reports whether conn comes from this machine, and from a user who may use the admin socket.
func fromOwnUser(conn net.Conn) bool {
	uid, err := peeruid.Of(conn)
	return err == nil && (uid == 0 || int(uid) == os.Geteuid())
}

// awaitService returns "" once the node can serve, or what it still lacks after controllerWait.
func (p *controllerPort) awaitService(ctx context.Context) (why string) {
	ctx, cancel := context.WithTimeout(ctx, controllerWait)
	defer cancel()
	why = "this controller is stopping"
	for range task.NowAndTicks(ctx.Done(), controllerPoll) {
		switch {
		case p.server.Load() == nil:
			why = "this controller is starting; ask another one, or start a majority of them if it waits for that"
		case p.cluster.Broker().Watchdog.Isolated():
			why = "this controller reaches no majority; ask another one, or start a majority of them"
		default:
			return ""
		}
	}
	return why
}

const useBroker = "; use --bootstrap-server with a broker's address"

// controllerPlan is what a node's settings allow Kafka's clients on its controller listener, which is
// its cluster port if it has one. Nobody gets more there than on the client listeners, or than from Kafka.
type controllerPlan struct {
	// listener has no address if the node has no such port.
	listener config.Listener
	// refusal is what clients are told; "" serves them.
	refusal string
	// healthChecks means that, despite the refusal, the node's own user may describe the quorum.
	healthChecks bool
}

func planController(c config.Node) controllerPlan {
	p := controllerPlan{listener: config.Listener{Name: "CONTROLLER", Protocol: security.Plaintext}}
	declared := false
	if file := c.ServerProperties; file != nil && file.Controller.Name != "" {
		l := file.Controller
		p.listener, declared = config.Listener{Name: l.Name, Listen: l.Listen, Advertise: l.Advertise, Protocol: l.Protocol}, true
	}
	if c.Cluster.Listen != "" {
		p.listener.Listen, p.listener.Advertise = c.Cluster.Listen, cmp.Or(p.listener.Advertise, c.Cluster.Advertise)
	}
	clients, _ := c.Kafka.Listeners() // Check has reported the error
	authenticates := func(l config.Listener) bool {
		clientAuth := strings.TrimSpace(listenerProps(c.Kafka, l).Get("ssl.client.auth"))
		return l.Protocol.SASL() || l.Protocol.TLS() && strings.EqualFold(clientAuth, "required")
	}
	public := func(l config.Listener) bool { return config.CheckBind("", l.Listen, false) != nil }
	var guard string // what a listener without authentication would bypass
	switch {
	case authenticates(p.listener):
	case c.Cluster.Authenticated():
		guard = "its nodes must authenticate"
	case slices.ContainsFunc(clients, authenticates):
		guard = "the node's clients must authenticate"
	case !declared && slices.ContainsFunc(clients, func(l config.Listener) bool { return l.Protocol.TLS() }):
		guard = "the node's clients use TLS"
	case !declared && len(clients) == 0:
		guard = "the node serves no Kafka clients"
	case len(clients) > 0 && public(p.listener) && !slices.ContainsFunc(clients, public):
		guard = "the node serves only clients on its own machine"
	}
	switch {
	case !declared && c.ServerProperties.Line("process.roles") != nil:
		p.refusal = "this node is not a controller: this is its port for other nodes" + useBroker
	case guard != "" && declared:
		p.healthChecks = true
		p.refusal = fmt.Sprintf("listener %s does not authenticate clients, and %s%s, or give the listener SASL or ssl.client.auth=required", p.listener.Name, guard, useBroker)
	case guard != "":
		p.refusal = "the cluster port does not authenticate Kafka clients, and " + guard + useBroker
	}
	return p
}
