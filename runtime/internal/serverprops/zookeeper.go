package serverprops

import (
	"cmp"
	"maps"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/client/zookeeper"
	"github.com/sluicehq/sluice/runtime/internal/discovery"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/configs"
	"github.com/sluicehq/sluice/topologies/flume"
)

const (
	zooKeeperKey = "zookeeper.connect"
	// addedListener is the controller listener that a broker of the ZooKeeper era gets.
	addedListener   = "CONTROLLER"
	zooKeeperACLKey = "zookeeper.set.acl"
	// nodePortOffset is added to the inter-broker port, so that brokers on one host differ in their node ports too.
	nodePortOffset = 1000
)

// kraftProperties are what a broker that was written for ZooKeeper lacks in a quorum of
// voters. Its controller listener has the interface and the security of its inter-broker listener.
func kraftProperties(values map[string]string, voters string) (added []flume.Property) {
	add := func(key, value string) { added = append(added, flume.Property{Key: key, Value: value}) }
	t := unreported(values)
	e, _ := t.listeners()
	name := addedListener
	for e.protocols[name] != "" {
		name += "2"
	}
	own, _ := find(e.listen, e.interBroker)
	roles := "broker"
	for _, voter := range configs.Members(voters) {
		id, at, _ := strings.Cut(voter, "@")
		if a, ok := parseAddress(at); ok && id == cmp.Or(values["node.id"], values["broker.id"]) {
			roles, t.values["listeners"] = "broker,controller", t.values["listeners"]+","+name+"://"+address{own.host, a.port}.String()
		}
	}
	add("process.roles", roles)
	add(votersKey, voters)
	add("controller.listener.names", name)
	for _, key := range []string{"listeners", "advertised.listeners"} {
		if t.values[key] != values[key] {
			add(key, t.values[key])
		}
	}
	protocol := e.protocols[e.interBroker]
	if protocol == "" {
		return added // the listeners have an error, which is reported later
	}
	mapped := configs.Members(cmp.Or(values[protocolMapKey], configs.Broker.Default(protocolMapKey)))
	add(protocolMapKey, strings.Join(append(mapped, name+":"+string(protocol)), ","))
	if protocol.SASL() {
		add("sasl.mechanism.controller.protocol", cmp.Or(values["sasl.mechanism.inter.broker.protocol"], "GSSAPI"))
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if rest, its := strings.CutPrefix(key, "listener.name."+strings.ToLower(e.interBroker)+"."); its && configs.IsSecurity(key) {
			add("listener.name."+strings.ToLower(name)+"."+rest, values[key])
		}
	}
	return added
}

// unreported is a translation of values whose report nobody reads.
func unreported(values map[string]string) *translation {
	return &translation{Result: Result{Report: &Report{}, Settings: map[string]Setting{}}, values: maps.Clone(values)}
}

// Discovery is how a broker forms a cluster with those that it finds in ZooKeeper.
type Discovery struct {
	discovery.Broker // without its id and directory, which other settings may override
	// Keystore and Login are as in Result, and those of the inter-broker listener.
	Keystore string
	Login    Login
	// NeedsACLs means that Kafka would keep others from changing the brokers' addresses in ZooKeeper.
	NeedsACLs bool
}

// zooKeeperBroker says what becomes of a broker that would find its cluster in ZooKeeper.
func (t *translation) zooKeeperBroker(l *Line, m member) {
	if !t.Variables || m.interBroker == "" {
		t.add(l, NoEffect, codeDiffers, topologies.Warning, "ZooKeeper is not used, so this node runs alone",
			"to form a cluster, rewrite the brokers' files with sluice convert, or pass --cluster, --routes and --bootstrap")
		return
	}
	if _, err := zookeeper.ParseAddress(t.values[zooKeeperKey]); err != nil {
		t.fail(zooKeeperKey, err.Error(), "")
		return
	}
	t.note(zooKeeperKey, "ZooKeeper is used only to find other brokers")
	t.ZooKeeper = t.values[zooKeeperKey]
	d, protocol := &t.Discovery, m.protocols[m.interBroker]
	d.Listen = m.discoveredPort().String()
	d.Host = m.told(m.interBroker).host
	d.Listeners = m.publishedListeners()
	d.NeedsACLs = strings.EqualFold(t.values[zooKeeperACLKey], "true")
	d.Peers, d.OpensPort = t.expectedPeers(m), t.replicates() != nil
	if protocol.TLS() {
		d.TLS, d.Keystore = true, m.interBroker
	}
	if protocol.SASL() {
		d.Login = Login{m.interBroker, cmp.Or(t.values["sasl.mechanism.inter.broker.protocol"], "GSSAPI")}
	}
}

// numberedHost matches names such as kafka1 and broker-0.example.com.
var numberedHost = regexp.MustCompile(`^[a-zA-Z_-]+[0-9]+(\.|$)`)

// expectedPeers reads the signs of other brokers. They decide only how long a new broker waits.
func (t *translation) expectedPeers(m member) discovery.Peers {
	switch {
	case t.replicates() != nil, m.id >= 2 && m.id <= 9: // a lone broker is 0, 1 or something like 1001
		return discovery.PeersLikely
	case numberedHost.MatchString(m.told(m.interBroker).host):
		return discovery.PeersPossible
	}
	return discovery.PeersUnlikely
}

// discoveredPort is the address for other nodes, on the interface of the inter-broker listener.
func (e endpoints) discoveredPort() address {
	own, _ := find(e.listen, e.interBroker)
	if own.wildcard() {
		own.host = ""
	}
	const firstPort, ports = 1024, 1<<16 - 1024
	port, _ := strconv.Atoi(own.port)
	for range e.listen { // each listener takes at most one candidate, and the inter-broker one none
		port = firstPort + (max(port, firstPort)-firstPort+nodePortOffset)%ports
		own.port = strconv.Itoa(port)
		if !slices.ContainsFunc(e.listen, func(l listener) bool { return l.port == own.port }) {
			break
		}
	}
	return own.address
}

// told is what a listener advertises. An empty host is the machine's name.
func (e endpoints) told(name string) address {
	l, _ := find(slices.Concat(e.advertised, e.listen), name)
	if l.wildcard() {
		l.host = ""
	}
	return l.address
}

// publishedListeners lists the advertised addresses by protocol, the inter-broker one first.
func (e endpoints) publishedListeners() string {
	machine, _ := os.Hostname()
	var list []string
	for _, l := range e.listen {
		told, at := e.told(l.name), len(list)
		if l.name == e.interBroker {
			at = 0
		}
		list = slices.Insert(list, at, string(e.protocols[l.name])+"://"+net.JoinHostPort(cmp.Or(told.host, machine), told.port))
	}
	return strings.Join(list, ",")
}
