package node

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/certs"
	"github.com/sluicehq/sluice/runtime/internal/security/delegation"
	"github.com/sluicehq/sluice/runtime/kafka"
	"github.com/sluicehq/sluice/runtime/transport"
)

// Check finds the mistakes in a node's broker configs, listeners and security settings. It reads the
// files that they name, but creates nothing and opens no connection.
func Check(c config.Node) error {
	if _, err := checkConfigs(c.Kafka.Configs); err != nil {
		return err
	}
	listeners, err := c.Kafka.Listeners()
	if err != nil {
		return err
	}
	for _, l := range listeners {
		if err := checkListener(l, listenerProps(c.Kafka, l)); err != nil {
			return fmt.Errorf("listener %s: %w", security.ListenerName(l.Name), err)
		}
	}
	if _, err := initialUsers(c); err != nil {
		return err
	}
	if _, err := delegation.ReadConfig(c.Kafka.Configs, c.DelegationTokenKeyFile); err != nil {
		return err
	}
	if err := checkTier(c); err != nil {
		return err
	}
	if err := checkPrevious(c); err != nil {
		return err
	}
	if err := checkBetweenNodes(c); err != nil {
		return err
	}
	_, err = acl.ParseConfig(c.Kafka.Configs)
	return err
}

func listenerProps(k config.Kafka, l config.Listener) security.Props {
	return security.Props{Configs: k.Configs, Listener: security.ListenerName(l.Name)}
}

// checkListener is the part of listenerOptions that needs no running node.
func checkListener(l config.Listener, p security.Props) error {
	if l.Protocol.TLS() {
		if _, err := certs.NewServer(p, l.Protocol); err != nil {
			return err
		}
	}

	if l.Protocol.SASL() {
		_, err := offlineSASL().Listener(p)
		return err
	}
	return nil
}

// listenerOptions adds to o what secures the listener l.
func (sec *nodeSecurity) listenerOptions(l config.Listener, o kafka.Options) (kafka.Options, error) {
	var err error
	if l.Protocol.TLS() {
		if o.TLS, err = sec.listenerTLS(l); err != nil {
			return o, err
		}
	}

	if l.Protocol.SASL() {
		logins := sec.sasl
		logins.Tokens = o.Tokens
		if o.SASL, err = logins.Listener(listenerProps(sec.config.Kafka, l)); err != nil {
			return o, err
		}
	}
	return o, nil
}

// advertised is where clients are told to connect to: wanted, or else where the
// node listens. Who listens everywhere is known by the machine's name.
func advertised(wanted, listening string) (host string, port int32, err error) {
	wanted = cmp.Or(wanted, listening)
	host, text, err := net.SplitHostPort(wanted)
	if err != nil {
		return "", 0, fmt.Errorf("advertise %q: %w", wanted, err)
	}
	number, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("advertise %q: %w", wanted, err)
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		if host, err = os.Hostname(); err != nil {
			return "", 0, fmt.Errorf("advertise %q: %w; set --kafka-advertise", wanted, err)
		}
	}
	return host, int32(number), nil
}

// endpointsOf is what the node registers for its listeners. It is zero if an address is invalid, which listen reports.
func endpointsOf(listeners []config.Listener) (e broker.Endpoints) {
	var named []string
	for i, l := range listeners {
		host, port, err := advertised(l.Advertise, l.Listen)
		if err != nil {
			return broker.Endpoints{}
		}
		if i == 0 {
			e.Host, e.Port = host, port
		}
		if l.Name != "" { // the first too: during a rolling restart another one is first on other nodes
			named = append(named, l.Name+"="+net.JoinHostPort(host, strconv.Itoa(int(port))))
		}
	}
	e.Listeners = strings.Join(named, ",")
	return e
}

// firstContacts has the incarnation of each peer when it was first up. An entry never changes.
type firstContacts struct{ incarnations sync.Map }

func (c *firstContacts) note(p transport.Peer) { c.incarnations.LoadOrStore(p.Node, p.Incarnation) }

// registeredSince reports whether b was registered by the process that this node first reached, or by a later one.
func (c *firstContacts) registeredSince(b controller.Broker) bool {
	stored, _ := c.incarnations.Load(b.Node)
	first, reached := stored.(uint64)
	return reached && b.Incarnation >= first
}

// addressCheck returns broker.Env.AddressCurrent.
func (m *membership) addressCheck() func(controller.Broker) bool {
	reached := m.meeting.firstContacts.registeredSince
	if m.rehearsal || broker.IsCopy(m.env.store) {
		return reached
	}
	restored, _ := m.env.store.Restored() // the broker reports the error
	restoredNanos := restored.Incarnation * uint64(time.Microsecond)
	return func(b controller.Broker) bool { return b.Incarnation >= restoredNanos || reached(b) }
}
