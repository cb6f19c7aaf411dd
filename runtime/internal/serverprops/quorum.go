package serverprops

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/configs"
)

const (
	votersKey  = "controller.quorum.voters"
	serversKey = "controller.quorum.bootstrap.servers"
)

// parseID returns the node number of a broker id.
func parseID(text string) (int32, bool) {
	id, err := strconv.ParseInt(text, 10, 32)
	return brokerid.Node(int32(id)), err == nil && id >= 0 && int32(id) != brokerid.Zero
}

// nodeID sets the node's id and name. It returns 0 if the file has none.
func (t *translation) nodeID() int32 {
	key, other := "node.id", t.values["broker.id"]
	if other == "-1" { // ZooKeeper would assign one
		other = ""
	}
	if t.values[key] == "" {
		key, t.values["broker.id"] = "broker.id", other
	}
	text := t.values[key]
	id, ok := parseID(text)
	switch flag, _ := strconv.ParseInt(t.in.Given["broker-id"], 10, 32); {
	case flag > 0:
		t.overridden("broker-id", key)
		id = int32(flag)
	case text == "":
		return 0
	case !ok:
		t.fail(key, fmt.Sprintf("%s is a number from 0 up, other than %d; not %q", key, brokerid.Zero, text), "")
		return 1
	case other != "" && other != text:
		t.fail(key, "node.id and broker.id differ", "remove broker.id")
	}
	t.set("broker-id", fmt.Sprint(id), key)
	t.set("node", brokerid.Name(id), key)
	return id
}

// voter is a controller of the quorum. Its id is 0 if the file gives only addresses.
type voter struct {
	id int32
	address
}

// member is this node as its quorum knows it.
type member struct {
	endpoints
	id                     int32
	isBroker, isController bool    // its roles
	key                    string  // of the line that lists the voters
	voters                 []voter // by id, else by address, so that every node has the same order
	self                   int     // its index in voters, or -1
}

// quorum turns KRaft's controller quorum into a cluster.
func (t *translation) quorum(id int32, e endpoints) {
	m, ok := t.member(id, e)
	t.controllerListener(m)
	if !ok {
		return
	}
	t.ControllerOnly = !m.isBroker
	switch {
	case t.given("cluster") && t.in.Given["cluster"] == "" && t.in.Given["nats-url"] == "":
		t.overridden("cluster", m.key)
		return
	case m.isBroker && m.self == 0 && len(m.voters) == 1 && !t.given("bootstrap") && !t.given("cluster") && !t.given("nats-url") && !t.awaitsBrokers(m):
		t.note(m.key, "this node is the only voter, so it runs standalone and its controller port takes no nodes; to let brokers join, pass --bootstrap %s (SLUICE_BOOTSTRAP)", t.name(m, id))
		return
	}
	t.bootstrap(m)
	t.adminPort(m)
	if t.in.Given["nats-url"] == "" {
		t.routes(m)
		t.secureNodes(m)
		t.noteSoleVoter(m)
	}
	if !m.isController {
		for _, key := range []string{"num.partitions", "default.replication.factor"} {
			if t.Line(key) != nil {
				t.note(key, "here %s counts only for topics that are created automatically: for the others, set it in the controllers' files", key)
			}
		}
	}
}

// awaitsBrokers reports whether the only voter opens its controller port for other containers.
// With TLS or SASL between nodes that takes settings which a lone Kafka broker can do without,
// so there it needs a sign of other brokers.
func (t *translation) awaitsBrokers(m member) bool {
	open := m.protocols[m.controller] == security.Plaintext && m.protocols[m.interBroker] == security.Plaintext
	return t.Consent.Nodes && !m.voters[0].loopback() && (open || t.replicates() != nil)
}

// replicates returns a line that makes sense only with several brokers, or nil.
func (t *translation) replicates() *Line {
	for _, key := range []string{"offsets.topic.replication.factor", "default.replication.factor", "min.insync.replicas"} {
		if n, _ := strconv.Atoi(t.values[key]); n > 1 {
			return t.Line(key)
		}
	}
	return nil
}

// member reads the node's roles and its quorum. It is false if there is none, or after an error.
func (t *translation) member(id int32, e endpoints) (member, bool) {
	roles := configs.Members(t.values["process.roles"])
	m := member{endpoints: e, id: id, isBroker: slices.Contains(roles, "broker"), isController: slices.Contains(roles, "controller"), key: votersKey, self: -1}
	if t.values[votersKey] == "" {
		m.key = serversKey
	} else {
		t.noEffect(t.Line(serversKey), votersKey+" overrides it")
	}
	if len(roles) == 0 && t.values[m.key] == "" {
		if l := t.Line(zooKeeperKey); t.values[zooKeeperKey] != "" && !t.given("cluster") && !t.given("nats-url") {
			t.zooKeeperBroker(l, m)
		}
		return m, false
	}
	_, listens := find(e.listen, e.controller)
	switch {
	case len(roles) == 0 || slices.ContainsFunc(roles, func(r string) bool { return r != "broker" && r != "controller" }):
		t.fail(t.firstSet("process.roles", m.key), "process.roles must be broker, controller or broker,controller", "")
	case t.values[m.key] == "" && m.isBroker && m.isController:
		return m, false // as after kafka-storage format --standalone
	case t.values[m.key] == "":
		t.fail("process.roles", "the file names no controllers", "set "+votersKey)
	case id == 0:
		t.fail("process.roles", "a node of a quorum needs an id", "set node.id")
	case e.controller == "" || m.isController && !listens:
		t.fail(t.firstSet("controller.listener.names", "process.roles"), "the node has no controller listener", "name one in controller.listener.names; a controller also has it in listeners")
	case m.isBroker != (e.interBroker != ""):
		t.fail(t.firstSet("listeners", "process.roles"), "listeners does not fit process.roles", "a broker needs a listener for clients, and a node that is only a controller has none")
	default:
		return m, t.voters(&m)
	}
	return m, false
}

func (t *translation) voters(m *member) bool {
	for _, text := range configs.Members(t.values[m.key]) {
		v, form, at, ok := voter{}, "HOST:PORT", text, true
		if m.key == votersKey {
			var id string
			id, at, _ = strings.Cut(text, "@")
			v.id, ok = parseID(id)
			form = "ID@HOST:PORT"
		}
		var valid bool
		if v.address, valid = parseAddress(at); !ok || !valid || v.host == "" || v.port == "0" {
			t.fail(m.key, fmt.Sprintf("%s: %q is not %s", m.key, text, form), "")
			return false
		}
		if v.wildcard() {
			v.host = "localhost"
		}
		if slices.ContainsFunc(m.voters, func(w voter) bool { return w.address == v.address || v.id != 0 && w.id == v.id }) {
			t.fail(m.key, fmt.Sprintf("%s: the id or the address of %q is there twice", m.key, text), "")
			return false
		}
		m.voters = append(m.voters, v)
	}
	slices.SortFunc(m.voters, func(a, b voter) int { return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(a.String(), b.String())) })
	m.self = slices.IndexFunc(m.voters, func(v voter) bool { return v.id == m.id || v.id == 0 && m.isController && m.reachedAt(v.address) })
	if len(m.voters) == 0 || m.key == votersKey && m.isController != (m.self >= 0) {
		t.fail(m.key, m.key+" does not fit node.id and process.roles", "list the id of every controller, and of no other node")
		return false
	}
	return true
}

// reachedAt reports whether a is this node's controller listener. It asks no name server,
// and prefers no to a wrong yes, which would start a second cluster.
func (m *member) reachedAt(a address) bool {
	listen, _ := find(m.listen, m.controller)
	told, _ := find(m.advertised, listen.name)
	for _, own := range []address{told.address, listen.address} {
		if slices.ContainsFunc(m.voters, func(v voter) bool { return own.equal(v.address) }) {
			return own.equal(a) // and no other, however alike
		}
	}
	switch {
	case listen.port != a.port:
		return false
	case !listen.wildcard():
		return listen.sameHost(a) && (listen.host == "localhost" || a.host == "localhost")
	}
	return a.loopback() || thisMachine(a.host)
}

func thisMachine(host string) bool {
	if ip, err := netip.ParseAddr(host); err == nil {
		own, _ := net.InterfaceAddrs() // none: not this machine
		return slices.ContainsFunc(own, func(a net.Addr) bool { return strings.HasPrefix(a.String(), ip.String()+"/") })
	}
	name, _ := os.Hostname()
	name, host = strings.ToLower(name)+".", strings.ToLower(host)+"."
	return strings.HasPrefix(host, name) || strings.HasPrefix(name, host)
}

// name is what --bootstrap calls the node with this id.
func (t *translation) name(m member, id int32) string {
	own := t.in.Given["node"]
	if ending, err := strconv.ParseInt(own[len(strings.TrimRight(own, "0123456789")):], 10, 32); err == nil && id == m.id && brokerid.Node(int32(ending)) == id {
		return own
	}
	return brokerid.Name(id)
}

// bootstrap names the nodes that start the cluster. Where the file has no ids, the
// controller with the lowest address starts it and the others join. Either way all controllers
// must answer first, since any of them may have the cluster.
func (t *translation) bootstrap(m member) {
	var names []string
	switch {
	case !m.isController:
	case m.key == votersKey:
		for _, v := range m.voters {
			names = append(names, t.name(m, v.id))
		}
	case m.self == 0:
		names = []string{t.name(m, m.id)}
	case m.self < 0 && !t.given("bootstrap"):
		t.add(t.Line(m.key), Noted, codeDiffers, topologies.Warning,
			fmt.Sprintf("none of these addresses is known to be this node's, so it joins the cluster that the node at %s starts", m.voters[0].address),
			"if this is that node, add its controller listener to advertised.listeners")
	}
	t.set("bootstrap", strings.Join(names, ","), m.key)
	// 1 says that there are no peers: true of most sole voters with both roles, and of no mere controller.
	if len(names) > 0 && (m.isBroker || len(m.voters) > 1) && !t.given("bootstrap") {
		t.set("bootstrap-expect", fmt.Sprint(len(m.voters)), m.key)
	}
	if _, set := t.Settings["default-replication-factor"]; !set && m.key == serversKey && m.isBroker && m.isController {
		factor := "3" // as if all had bootstrapped it
		if len(m.voters) < 3 {
			factor = "1"
		}
		t.set("default-replication-factor", factor, m.key)
	}
}

// routes sets where this node listens for the others, and where they are.
func (t *translation) routes(m member) {
	var routes []string
	for i, v := range m.voters {
		if i != m.self {
			routes = append(routes, "nats://"+v.String())
		}
	}
	t.set("routes", strings.Join(routes, ","), m.key)
	listen, told := m.nodeAddress()
	if told.wildcard() && (m.protocols[m.controller].TLS() || m.protocols[m.interBroker].TLS()) {
		told.host, _ = os.Hostname() // as clients are told; certificates seldom have IP addresses
	}
	if t.given("cluster") {
		if own, ok := parseAddress(t.in.Given["cluster"]); ok && own.wildcard() && !told.wildcard() && !m.isController {
			t.set("cluster-advertise", address{told.host, own.port}.String(), m.key)
		}
		return
	}
	if listen.wildcard() && !slices.ContainsFunc(m.voters, func(v voter) bool { return !v.loopback() }) {
		listen.host = "127.0.0.1" // the quorum cannot be reached from elsewhere anyway
		if told.loopback() && told.host != "localhost" {
			listen.host = told.host
		}
	}
	t.set("cluster", listen.String(), "listeners")
	if !told.wildcard() {
		t.set("cluster-advertise", told.String(), m.key)
	}
	if !m.isController {
		t.note("process.roles", "a broker needs a port for the other nodes: it listens on %s (0 is any free port); --cluster chooses another", listen)
	}
}

// nodeAddress is the controller listener. A broker has none: it takes the controllers'
// port on its own host, or any port where that would collide.
func (m member) nodeAddress() (listen, told address) {
	name := m.controller
	if !m.isController {
		name = m.interBroker
	}
	own, _ := find(m.listen, name)
	listen, told = own.address, own.address
	if a, ok := find(m.advertised, name); ok {
		told = a.address
	}
	switch {
	case m.self >= 0:
		told = m.voters[m.self].address
	case !m.isController:
		port := m.voters[0].port
		if m.besideVoter() || slices.ContainsFunc(m.listen, func(l listener) bool { return l.port == port }) {
			port = "0"
		}
		listen.port, told.port = port, port
	}
	return listen, told
}

// besideVoter reports whether a voter runs on this node's machine.
func (m member) besideVoter() bool {
	return slices.ContainsFunc(m.voters, func(v voter) bool {
		return v.loopback() || thisMachine(v.host) || slices.ContainsFunc(slices.Concat(m.listen, m.advertised), func(l listener) bool { return l.sameHost(v.address) })
	})
}

// adminPort keeps nodes on one machine off each other's admin port: the voters there take
// consecutive ports from the default on, and other nodes any free one.
func (t *translation) adminPort(m member) {
	http, ok := parseAddress(t.in.HTTP)
	if !ok || http.port == "0" {
		return
	}
	port, _ := strconv.Atoi(http.port)
	if m.self >= 0 {
		for _, v := range m.voters[:m.self] {
			if v.sameHost(m.voters[m.self].address) {
				port++
			}
		}
	} else if m.besideVoter() {
		port = 0
	}
	t.set("http", net.JoinHostPort(http.host, strconv.Itoa(port)), m.key)
}
