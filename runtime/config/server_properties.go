package config

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/serverprops"
	"github.com/sluicehq/sluice/topologies/configs"
)

// ServerProperties says what became of each line of the Apache Kafka file that the
// setting server-properties names. It holds no secret.
type ServerProperties = serverprops.Report

// IsServerProperties reports whether the file at path is a Kafka node's, not a topology.
func IsServerProperties(path string) bool { return serverprops.Recognize(path) }

// readServerProperties translates the file that given names, and the variables of Kafka's
// images. It returns a result without a report if there is neither.
func readServerProperties(in Input, given map[string][]Origin, environ map[string]string) (*serverprops.Result, error) {
	values := map[string]string{}
	for name, places := range given {
		values[name] = places[0].Value
	}
	kafkas := serverprops.Input{
		Path: cmp.Or(values["server-properties"], in.Standard["server-properties"]), Environ: environ, Given: values, HTTP: in.Standard["http"], Properties: in.Properties,
	}
	kafkas.Variables, _ = strconv.ParseBool(cmp.Or(values["kafka-env"], in.Standard["kafka-env"])) // its own setting reports an error
	kafkas.Unprefixed = (in.Container || in.Flags["kafka-env"] != "") && !configuresBroker(given)
	kafkas.StartScript, kafkas.Overrides = in.StartScript, in.Overrides
	kafkas.Unconfigured = in.StartScript || in.Container && onlyImageSettings(given)
	switch data := given["data"]; {
	case !kafkas.ReadsVariables():
		if kafkas.Path == "" {
			return &serverprops.Result{System: serverprops.SystemProperties(environ, in.Properties)}, nil
		}
	case len(data) == 1 && data[0].From == Variable("data") && data[0].Value == serverprops.ImageData:
		// That is the image's choice, not the user's: a volume at one of Kafka's paths comes first.
		delete(given, "data")
		delete(values, "data")
	}
	return serverprops.Read(kafkas)
}

// configuresBroker reports whether sluice's own settings name, place or secure the node. A
// variable such as NODE_ID is then its owner's, not Debezium's.
func configuresBroker(given map[string][]Origin) bool {
	return slices.ContainsFunc([]string{
		"node", "broker-id", "kafka", "kafka-advertise", "cluster", "nats-url", "server-properties",
		"broker-configs", "acls", "super-users", "sasl-mechanisms", "initial-users", "tls-cert",
	}, func(name string) bool { return given[name] != nil })
}

// onlyImageSettings reports whether nothing is given but the two variables that the image sets.
func onlyImageSettings(given map[string][]Origin) bool {
	for name, places := range given {
		if name != "kafka-env" && places[0].From != Variable("data") {
			return false
		}
	}
	return true
}

// adopt takes what the file says and no setting can. Configs that are set already win.
func (n *Node) adopt(file *serverprops.Result) {
	if file.Report == nil {
		return
	}
	all := maps.Clone(file.Configs)
	maps.Copy(all, n.Kafka.Configs)
	n.ServerProperties, n.Kafka.Configs = file.Report, all
	n.Kafka.AllowPublic, n.InitialPasswords = file.Consent.Clients, file.Users
	n.Cluster.ControllerOnly, n.Cluster.KeystoreOf, n.Cluster.PasswordOf = file.ControllerOnly, file.Keystore, file.Login.Key()
}

// fillJAAS takes the entries that SASL listeners lack from Java's login configuration file.
func (n *Node) fillJAAS(kafkas *serverprops.Result) error {
	listeners, err := n.Kafka.Listeners()
	if err != nil {
		return err
	}
	logins := []serverprops.Login{kafkas.Login}
	for _, l := range listeners {
		logins = append(logins, n.loginsOf(l)...)
	}
	if err := serverprops.FillJAAS(n.Kafka.Configs, logins, kafkas.System); err != nil {
		return err
	}
	if kafkas.Report != nil {
		// Only Kafka's tools log in there. Without its entries the listener refuses them, and the node runs.
		l := Listener{Name: kafkas.Controller.Name, Protocol: kafkas.Controller.Protocol}
		if err := serverprops.FillJAAS(n.Kafka.Configs, n.loginsOf(l), kafkas.System); err != nil {
			kafkas.Controller.Flaw = err
		}
		listeners = append(listeners, l)
	}
	for _, l := range listeners {
		if l.Protocol.SASL() {
			kafkas.DropUnusableMechanisms(security.Props{Configs: n.Kafka.Configs, Listener: security.ListenerName(l.Name)})
		}
	}
	return nil
}

// loginsOf has a login for each SASL mechanism of l.
func (n *Node) loginsOf(l Listener) (logins []serverprops.Login) {
	if !l.Protocol.SASL() {
		return nil
	}
	p := security.Props{Configs: n.Kafka.Configs, Listener: security.ListenerName(l.Name)}
	for _, mechanism := range configs.Members(cmp.Or(p.Get("sasl.enabled.mechanisms"), "GSSAPI")) {
		logins = append(logins, serverprops.Login{Listener: p.Listener, Mechanism: mechanism})
	}
	return logins
}

// ConvertedProperties is one node's file, as ConvertServerProperties has rewritten it.
type ConvertedProperties = serverprops.Converted

// ConvertServerProperties rewrites the files of all brokers of a Kafka cluster with ZooKeeper,
// so that they form a sluice cluster.
func ConvertServerProperties(paths []string) ([]ConvertedProperties, error) {
	return serverprops.Convert(paths)
}
