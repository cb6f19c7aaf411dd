package serverprops

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strings"
)

// Paths of Debezium's image.
const (
	debeziumFile = "/kafka/config/server.properties"
	debeziumData = "/kafka/data"
)

// debeziumKeys are the variables of Debezium's image that stand for a config, the stronger first.
var debeziumKeys = []struct{ variable, key string }{
	{"NODE_ID", "broker.id"}, {"BROKER_ID", "broker.id"},
	{"HOST_NAME", "host.name"}, {"PORT", "port"},
	{"ADVERTISED_HOST_NAME", "advertised.host.name"}, {"ADVERTISED_PORT", "advertised.port"},
}

// debeziumRoles has process.roles by NODE_ROLE.
var debeziumRoles = map[string]string{"combined": "broker,controller", "broker": "broker", "controller": "controller"}

// isDebezium reports whether environ has a variable that only Debezium's image would be given.
func isDebezium(environ map[string]string) bool {
	_, hasID := parseID(cmp.Or(environ["NODE_ID"], environ["BROKER_ID"]))
	connect, _ := debeziumZooKeeper(environ)
	return hasID || connect != "" || debeziumRoles[environ["NODE_ROLE"]] != "" || environ["ADVERTISED_HOST_NAME"]+environ["ADVERTISED_PORT"] != ""
}

// debeziumZooKeeper returns ZOOKEEPER_CONNECT, or else the address of a ZooKeeper from docker run --link.
func debeziumZooKeeper(environ map[string]string) (connect, variable string) {
	if connect = environ["ZOOKEEPER_CONNECT"]; connect != "" {
		return connect, "ZOOKEEPER_CONNECT"
	}
	for _, name := range slices.Sorted(maps.Keys(environ)) {
		// Kubernetes sets the same variable for every service of the namespace, but no ALIAS_NAME.
		if alias, ok := strings.CutSuffix(name, "_PORT_2181_TCP"); ok && environ[alias+"_NAME"] != "" {
			return strings.TrimPrefix(environ[name], "tcp://"), name
		}
	}
	return "", ""
}

// applyDebezium reads the variables of Debezium's image, which have no prefix. They override a
// mounted file, but no KAFKA_* variable: files for other images have them as leftovers.
func (v *variables) applyDebezium(environ map[string]string) {
	// Confluent's image needs one of these, and listens on the advertised ports.
	mayBeConfluent := v.hasVariable(zooKeeperKey) || v.hasVariable("process.roles")
	for _, d := range debeziumKeys {
		if d.key != "broker.id" || !v.hasVariable("node.id") {
			v.override(d.key, environ[d.variable], d.variable)
		}
	}
	if id := v.property("broker.id"); v.hasVariable("broker.id") && v.get("node.id") != "" {
		v.override("node.id", id.Value, id.Pos.File)
	}
	v.override("process.roles", debeziumRoles[environ["NODE_ROLE"]], "NODE_ROLE")
	if v.ClusterID == "" && v.get("process.roles") == "" {
		connect, variable := debeziumZooKeeper(environ)
		v.override(zooKeeperKey, connect, variable)
	}
	if v.get("process.roles") == "controller" {
		return
	}
	if told := v.get("advertised.listeners"); told == "" || !mayBeConfluent && onlyPlaintext(told) {
		v.fill("listeners", "PLAINTEXT://"+net.JoinHostPort(v.get("host.name"), cmp.Or(v.get("port"), "9092")), imageDefault)
		v.remove("host.name", "port")
	}
	v.advertiseAsDebezium()
}

// advertiseAsDebezium tells clients the container's IP address, unless a variable names a host.
func (v *variables) advertiseAsDebezium() {
	listeners, _ := unreported(map[string]string{"listeners": v.get("listeners")}).listenerList("listeners")
	own, listens := find(listeners, "PLAINTEXT")
	if !listens || v.get("advertised.listeners") != "" {
		return
	}
	if own.wildcard() {
		own.host = containerIP()
	}
	told := address{cmp.Or(v.get("advertised.host.name"), own.host), cmp.Or(v.get("advertised.port"), own.port)}
	v.put("advertised.listeners", "PLAINTEXT://"+told.String(), cmp.Or(v.property("advertised.host.name").Pos.File, imageDefault))
	v.remove("advertised.host.name", "advertised.port")
}

// containerIP is the first IPv4 address that is not on loopback, or else localhost.
func containerIP() string {
	addresses, _ := net.InterfaceAddrs() // none: localhost
	for _, a := range addresses {
		if network, ok := a.(*net.IPNet); ok && network.IP.To4() != nil && network.IP.IsGlobalUnicast() {
			return network.IP.String()
		}
	}
	return "localhost"
}

func (v *variables) hasVariable(key string) bool {
	return v.get(key) != "" && v.property(key).Pos.Line == 0
}

// override is put for a key that no other variable sets.
func (v *variables) override(key, value, variable string) {
	if value != "" && !v.hasVariable(key) {
		v.put(key, value, variable)
	}
}
