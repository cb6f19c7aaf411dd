package clientprops

import (
	"slices"

	"github.com/sluicehq/sluice/topologies"
)

// fromSystem are the system properties of Java and Flume that stand in for properties
// of a component, under any of their names. What a keystore's type is, the file says.
var fromSystem = []struct {
	system string
	names  []string
}{
	{"javax.net.ssl.keyStore", []string{"keystore"}},
	{"javax.net.ssl.keyStorePassword", []string{"keystore-password", "keystorePassword"}},
	{"javax.net.ssl.trustStore", []string{"truststore"}},
	{"javax.net.ssl.trustStorePassword", []string{"truststore-password"}},
	{"flume.ssl.include.protocols", []string{"include-protocols"}},
	{"flume.ssl.exclude.protocols", []string{"exclude-protocols", "excludeProtocols"}},
}

// addSystemTLS gives the sources and sinks of t what the system properties (-Dkey=value)
// say about TLS and they do not say themselves. So these come before the environment.
func addSystemTLS(t *topologies.Topology, properties map[string]string) {
	for i := range t.Agents {
		for _, components := range [][]topologies.Component{t.Agents[i].Sources, t.Agents[i].Sinks} {
			for c := range components {
				addComponentTLS(&components[c], properties)
			}
		}
	}
}

func addComponentTLS(c *topologies.Component, properties map[string]string) {
	values := c.Settings.Values()
	before := len(values)
	for _, p := range fromSystem {
		text, given := properties[p.system]
		if !given || c.Kind == nil || slices.ContainsFunc(p.names, c.Settings.Has) {
			continue
		}
		if _, known := c.Kind.Property(p.names[0]); known {
			at := topologies.Pos{File: "-D" + p.system}
			values[p.names[0]] = topologies.Value{Text: text, Pos: at, Key: at, Secret: topologies.IsSecret(p.names[0])}
		}
	}
	if len(values) > before {
		c.Settings = c.Settings.WithValues(values)
	}
}
