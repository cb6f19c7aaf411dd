package serverprops

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/topologies/configs"
)

const protocolMapKey = "listener.security.protocol.map"

// address is a host and a port. An empty host is every interface.
type address struct{ host, port string }

func parseAddress(text string) (address, bool) {
	host, port, err := net.SplitHostPort(text)
	n, notPort := strconv.ParseUint(port, 10, 16)
	return address{host, strconv.FormatUint(n, 10)}, err == nil && notPort == nil && hostForm.MatchString(host)
}

var (
	hostForm = regexp.MustCompile(`^[0-9a-zA-Z%._:-]*$`)
	nameForm = regexp.MustCompile(`^[0-9a-zA-Z_-]+$`)
)

func (a address) String() string { return net.JoinHostPort(a.host, a.port) }

func (a address) wildcard() bool {
	ip, err := netip.ParseAddr(a.host)
	return a.host == "" || err == nil && ip.IsUnspecified()
}

func (a address) loopback() bool {
	ip, err := netip.ParseAddr(a.host)
	return a.host == "localhost" || err == nil && ip.IsLoopback()
}

func (a address) equal(b address) bool { return a.port == b.port && strings.EqualFold(a.host, b.host) }

func (a address) sameHost(b address) bool {
	return strings.EqualFold(a.host, b.host) || a.loopback() && b.loopback()
}

// listener is a member of listeners or advertised.listeners.
type listener struct {
	name string // in upper case
	address
}

func find(list []listener, name string) (listener, bool) {
	if at := slices.IndexFunc(list, func(l listener) bool { return l.name == name }); at >= 0 {
		return list[at], true
	}
	return listener{}, false
}

// endpoints are a node's listeners by their purpose.
type endpoints struct {
	listen, advertised []listener
	controller         string // the first of controller.listener.names, or ""
	interBroker        string // "" on a controller
	protocols          map[string]security.Protocol
}

// listeners sets the Kafka listeners. The controller's is left to quorum.
func (t *translation) listeners() (e endpoints, ok bool) {
	t.legacyAddresses()
	e.listen, ok = t.listenerList("listeners")
	if e.advertised, _ = t.listenerList("advertised.listeners"); !ok {
		return e, false
	}
	controllers := configs.Members(strings.ToUpper(t.values["controller.listener.names"]))
	if len(controllers) > 0 {
		e.controller = controllers[0]
	}
	if len(controllers) > 1 {
		t.note("controller.listener.names", "only the first controller listener, %s, is opened", e.controller)
	}
	if plane := strings.ToUpper(t.values["control.plane.listener.name"]); plane != "" {
		controllers = append(controllers, plane)
		t.noEffect(t.Line("control.plane.listener.name"), "that listener is not opened")
	}
	clients := slices.DeleteFunc(slices.Clone(e.listen), func(l listener) bool { return slices.Contains(controllers, l.name) })
	if !t.protocols(&e) {
		return e, false
	}
	for _, l := range e.advertised {
		if _, listens := find(e.listen, l.name); !listens {
			t.fail("advertised.listeners", l.name+" is advertised, but is not in listeners", "")
		}
	}
	t.clientListeners(clients, e.advertised)
	t.unusedOverrides(e)
	t.unusedProtocols(e)
	if len(clients) > 0 {
		e.interBroker = t.interBroker(e, clients)
	}
	return e, true
}

// legacyAddresses applies Kafka's default listener, and the keys that preceded listeners.
func (t *translation) legacyAddresses() {
	v := t.values
	if v["listeners"] != "" {
		unused := []string{"host.name", "port"}
		if !t.legacyAdvertised() {
			unused = append(unused, "advertised.host.name", "advertised.port")
		}
		for _, key := range unused {
			t.noEffect(t.Line(key), "listeners overrides it")
		}
		return
	}
	port := cmp.Or(v["port"], "9092")
	v["listeners"] = "PLAINTEXT://" + net.JoinHostPort(v["host.name"], port)
	if v["advertised.listeners"] == "" && v["advertised.host.name"]+v["advertised.port"] != "" {
		v["advertised.listeners"] = "PLAINTEXT://" + net.JoinHostPort(cmp.Or(v["advertised.host.name"], v["host.name"]), cmp.Or(v["advertised.port"], port))
	}
}

// legacyAdvertised applies advertised.host.name to a listener on all interfaces, as Kafka did
// before 3.0, and reports whether it did.
func (t *translation) legacyAdvertised() bool {
	v := t.values
	own, ok := parseAddress(strings.TrimPrefix(v["listeners"], "PLAINTEXT://"))
	if !ok || !own.wildcard() || v["advertised.host.name"] == "" || v["advertised.listeners"]+v["process.roles"] != "" {
		return false
	}
	v["advertised.listeners"] = "PLAINTEXT://" + net.JoinHostPort(v["advertised.host.name"], cmp.Or(v["advertised.port"], own.port))
	return true
}

func (t *translation) listenerList(key string) (list []listener, ok bool) {
	for _, member := range configs.Members(t.values[key]) {
		name, text, _ := strings.Cut(member, "://")
		at, ok := parseAddress(text)
		if !ok || !nameForm.MatchString(name) {
			t.fail(key, fmt.Sprintf("%s: %q is not NAME://HOST:PORT", key, member), "")
			return nil, false
		}
		if _, twice := find(list, strings.ToUpper(name)); twice {
			t.fail(key, fmt.Sprintf("%s has %s twice", key, name), "give each listener its own name")
			return nil, false
		}
		list = append(list, listener{strings.ToUpper(name), at})
	}
	return list, true
}

// protocols finds the protocol of every name in use. As in Kafka, the controller listener
// may lack one only while no listener is secured.
func (t *translation) protocols(e *endpoints) bool {
	if l := t.Line(protocolMapKey); l != nil && l.Verdict == Unsupported {
		return false
	}
	e.protocols = protocolMap(t.values[protocolMapKey])
	secured := slices.ContainsFunc(e.listen, func(l listener) bool { return e.protocols[l.name].TLS() || e.protocols[l.name].SASL() })
	if !secured && e.protocols[e.controller] == "" {
		e.protocols[e.controller] = security.Plaintext
	}
	for _, l := range append(slices.Clone(e.listen), listener{name: e.controller}) {
		if l.name != "" && e.protocols[l.name] == "" {
			t.fail(t.firstSet(protocolMapKey, "listeners"), "listener "+l.name+" has no security protocol", "add "+l.name+":PROTOCOL to "+protocolMapKey)
			return false
		}
	}
	return true
}

// protocolMap reads a listener.security.protocol.map, and adds Kafka's default to it.
func protocolMap(text string) map[string]security.Protocol {
	protocols := map[string]security.Protocol{}
	for _, member := range configs.Members(strings.ToUpper(configs.Broker.Default(protocolMapKey) + "," + text)) {
		name, protocol, _ := strings.Cut(member, ":")
		protocols[strings.TrimSpace(name)] = security.Protocol(strings.TrimSpace(protocol))
	}
	return protocols
}

// firstSet is the first of keys that the file has.
func (t *translation) firstSet(keys ...string) string {
	for _, key := range keys {
		if t.Line(key) != nil {
			return key
		}
	}
	return ""
}

func (t *translation) clientListeners(clients, advertised []listener) {
	var listen, told []string
	replaced := t.overridden("kafka", "listeners")
	for _, l := range clients {
		listen = append(listen, l.name+"://"+l.String())
		// What is advertised holds only for a listener that --kafka keeps on its port.
		kept := regexp.MustCompile(`(?i)(^|,)\s*` + l.name + `(=|://)[^,]*:` + l.port + `\s*(,|$)`)
		a, explicit := find(advertised, l.name)
		if !explicit {
			a = l // by its name, which a certificate has, rather than by the address it resolves to
		}
		switch {
		case replaced && (!explicit || !kept.MatchString(t.in.Given["kafka"])), a.port == "0", !explicit && a.wildcard():
			continue
		case a.host == "":
			a.host, _ = os.Hostname() // the setting refuses an empty one
		}
		told = append(told, a.name+"://"+a.String())
	}
	t.set("kafka", strings.Join(listen, ","), "listeners")
	if !t.overridden("kafka-advertise", "advertised.listeners") {
		t.set("kafka-advertise", strings.Join(told, ","), "advertised.listeners")
	}
	if replaced && len(told) == 0 && !t.given("kafka-advertise") {
		t.overridden("kafka", "advertised.listeners")
	}
}

// unusedOverrides reports listener.name.NAME.* for a name that the file does not know: the
// listener that was meant would run without it.
func (t *translation) unusedOverrides(e endpoints) {
	for _, key := range slices.Sorted(maps.Keys(t.Configs)) {
		rest, prefixed := strings.CutPrefix(key, "listener.name.")
		name, _, _ := strings.Cut(strings.ToUpper(rest), ".")
		if _, listens := find(e.listen, name); !prefixed || listens || name == e.controller || t.given("kafka") {
			continue
		}
		if e.protocols[name] == "" {
			_, _, config := splitKey(key)
			t.cannotApply(t.Line(key), t.lostRestriction(config, t.Configs[key]), codeInvalid, "there is no listener "+name, "correct the name, or remove the line")
		} else {
			t.noEffect(t.Line(key), name+" is not in listeners")
		}
	}
}

// uses says whether a listener may need the configs of "ssl", and those of "sasl".
func (t *translation) uses(e endpoints) map[string]bool {
	uses := map[string]bool{"ssl": t.given("kafka") || t.given("http-tls"), "sasl": t.given("kafka")}
	for _, l := range append(slices.Clone(e.listen), listener{name: e.controller}) {
		uses["ssl"] = uses["ssl"] || e.protocols[l.name].TLS()
		uses["sasl"] = uses["sasl"] || e.protocols[l.name].SASL()
	}
	return uses
}

// unusedProtocols says so where ssl.* or sasl.* suggest a protection that no listener has.
func (t *translation) unusedProtocols(e endpoints) {
	uses := t.uses(e)
	for _, l := range t.Lines {
		family, _, _ := strings.Cut(l.Key, ".")
		if used, secures := uses[family]; secures && !used && l.Verdict == Works {
			t.noEffect(l, "no listener uses "+strings.ToUpper(family))
		}
	}
}

// interBroker names the listener over which Kafka would replicate.
func (t *translation) interBroker(e endpoints, clients []listener) string {
	key := t.firstSet("inter.broker.listener.name", "security.inter.broker.protocol")
	name := strings.ToUpper(cmp.Or(t.values["inter.broker.listener.name"], t.values["security.inter.broker.protocol"]))
	if _, listens := find(clients, security.ListenerName(name)); listens {
		return security.ListenerName(name)
	}
	if _, listens := find(e.listen, name); name != "" && !listens {
		t.fail(key, fmt.Sprintf("the inter-broker listener %q is not in listeners", name), "")
	}
	return clients[0].name
}

// ControllerListener is where Kafka's tools reach a controller.
type ControllerListener struct {
	Name     string
	Protocol security.Protocol
	// Listen is for a node without a cluster port; "" opens none. Advertise may be "".
	Listen, Advertise string
	// Flaw is why no client can log in, or nil.
	Flaw error
}

func (t *translation) controllerListener(m member) {
	own, listens := find(m.listen, m.controller)
	if !m.isController || !listens {
		return
	}
	t.Controller = ControllerListener{Name: own.name, Protocol: m.protocols[own.name]}
	if t.given("cluster") {
		return // the flag has replaced the listener's addresses
	}
	if told, ok := find(m.advertised, own.name); ok {
		t.Controller.Advertise = told.String()
	} else if m.self >= 0 {
		t.Controller.Advertise = m.voters[m.self].String()
	}
	if own.wildcard() && !t.Consent.Nodes && !slices.ContainsFunc(m.voters, func(v voter) bool { return !v.loopback() }) {
		own.host = "127.0.0.1" // as for a cluster port
	}
	if !t.given("kafka") { // which may have taken the port
		t.Controller.Listen = own.String()
	}
}
