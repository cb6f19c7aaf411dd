package clientprops

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// storeFallbacks are the system property and then the environment variable that stand
// in for a setting, each on its own, as in Flume's KafkaSSLUtil.
var storeFallbacks = map[string]struct{ property, variable string }{
	"ssl.truststore.location": {"javax.net.ssl.trustStore", "FLUME_SSL_TRUSTSTORE_PATH"},
	"ssl.truststore.password": {"javax.net.ssl.trustStorePassword", "FLUME_SSL_TRUSTSTORE_PASSWORD"},
	"ssl.keystore.location":   {"javax.net.ssl.keyStore", "FLUME_SSL_KEYSTORE_PATH"},
	"ssl.keystore.password":   {"javax.net.ssl.keyStorePassword", "FLUME_SSL_KEYSTORE_PASSWORD"},
}

// AddSystem gives the Kafka components of t the stores and the login that the system
// properties (-Dkey=value) name, where a client needs them and has none of its own.
// Other sources and sinks get their TLS settings likewise. They become settings,
// so a reload restarts the components whose login has changed.
func AddSystem(t *topologies.Topology, properties map[string]string) {
	addSystemTLS(t, properties)
	system := jaas.FromEnvironment(os.Getenv)
	maps.Copy(system, properties)
	for _, a := range t.Agents {
		for _, components := range [][]topologies.Component{a.Sources, a.Channels, a.Sinks} {
			for i := range components {
				c := &components[i]
				if !c.Kind.Has(kinds.KafkaClient) {
					continue
				}
				values := c.Settings.Values()
				addSystem(values, "kafka.producer.", system)
				addSystem(values, "kafka.consumer.", system)
				if !maps.Equal(values, c.Settings.Values()) {
					c.Settings = c.Settings.WithValues(values)
				}
			}
		}
	}
}

func addSystem(values map[string]topologies.Value, prefix string, system jaas.Properties) {
	own := func(name string) string { return strings.TrimSpace(values[prefix+name].Text) }
	add := func(name, property, text string) {
		at := topologies.Pos{File: "-D" + property}
		values[prefix+name] = topologies.Value{Text: text, Pos: at, Key: at, Secret: topologies.IsSecret(name)}
	}
	protocol := strings.ToUpper(own("security.protocol"))
	for name, fallback := range storeFallbacks {
		if text := system[fallback.property]; text != "" && own(name) == "" && strings.HasSuffix(protocol, "SSL") {
			add(name, fallback.property, text)
		}
	}
	if !strings.HasPrefix(protocol, "SASL") || own("sasl.jaas.config") != "" || system[jaas.FileProperty] == "" {
		return
	}
	if login, err := fileLogin(system, mechanisms[mechanismName(own("sasl.mechanism"))]); err == nil {
		add("sasl.jaas.config", jaas.FileProperty, jaasValue(login))
	} else {
		add(jaas.FileProperty, jaas.FileProperty, system[jaas.FileProperty]) // the component reads it again, and reports why it cannot
	}
}

// jaasValue writes an entry as a value of sasl.jaas.config.
func jaasValue(e jaas.Entry) string {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace
	text := fmt.Sprintf(`"%s" %s`, escape(e.Module), e.Flag)
	for _, name := range slices.Sorted(maps.Keys(e.Options)) {
		text += fmt.Sprintf(` "%s"="%s"`, escape(name), escape(e.Options[name]))
	}
	return text + ";"
}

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
