package config

import (
	"cmp"
	"maps"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/serverprops"
	"github.com/sluicehq/sluice/topologies/configs"
	"github.com/sluicehq/sluice/topologies/jaas"
)

// ServerProperties says what became of each line of the Apache Kafka file that the
// setting server-properties names. It holds no secret.
type ServerProperties = serverprops.Report

// IsServerProperties reports whether the file at path is a Kafka node's, not a topology.
func IsServerProperties(path string) bool { return serverprops.Recognize(path) }

// readServerProperties translates the file that given names. It returns an empty result,
// without a report, if there is none.
func readServerProperties(in Input, given map[string][]Origin, environ map[string]string) (*serverprops.Result, error) {
	values := map[string]string{}
	for name, places := range given {
		values[name] = places[0].Value
	}
	path := cmp.Or(values["server-properties"], in.Standard["server-properties"])
	if path == "" {
		return &serverprops.Result{}, nil
	}
	return serverprops.Read(serverprops.Input{Path: path, Environ: environ, Given: values, HTTP: in.Standard["http"]})
}

// adopt takes what the file says and no setting can. Configs that are set already win.
func (n *Node) adopt(file *serverprops.Result) {
	if file.Report == nil {
		return
	}
	all := maps.Clone(file.Configs)
	maps.Copy(all, n.Kafka.Configs)
	n.ServerProperties, n.Kafka.Configs = file.Report, all
	n.Cluster.ControllerOnly, n.Cluster.KeystoreOf, n.Cluster.PasswordOf = file.ControllerOnly, file.Keystore, file.Login.Key()
}

// fillJAAS takes the entries that SASL listeners lack from Java's login configuration file.
func (n *Node) fillJAAS(betweenNodes serverprops.Login, defined, environ map[string]string) error {
	listeners, err := n.Kafka.Listeners()
	if err != nil {
		return err
	}
	logins := []serverprops.Login{betweenNodes}
	for _, l := range listeners {
		if !l.Protocol.SASL() {
			continue
		}
		p := security.Props{Configs: n.Kafka.Configs, Listener: security.ListenerName(l.Name)}
		for _, mechanism := range configs.Members(cmp.Or(p.Get("sasl.enabled.mechanisms"), "GSSAPI")) {
			logins = append(logins, serverprops.Login{Listener: p.Listener, Mechanism: mechanism})
		}
	}
	system := jaas.FromEnvironment(func(name string) string { return environ[name] })
	maps.Copy(system, defined)
	return serverprops.FillJAAS(n.Kafka.Configs, logins, system)
}
