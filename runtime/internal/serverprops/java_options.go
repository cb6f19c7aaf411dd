package serverprops

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
)

// optionVariables reach the JVM of a Kafka broker, in this order.
var optionVariables = []string{
	"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "JAVA_OPTS", "KAFKA_HEAP_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_JMX_OPTS", "KAFKA_LOG4J_OPTS", "KAFKA_OPTS",
	"EXTRA_ARGS", "_JAVA_OPTIONS",
}

const krb5Property = "java.security.krb5.conf"

// securityOption matches the names of the system properties that bear on security.
var securityOption = regexp.MustCompile(`(?i)secur|ssl|tls|sasl|auth|krb5|kerberos|jgss|login|crypto|certpath|ocsp|crl|fips|keystore|truststore|password|allowed`)

// option is a -DNAME=VALUE or a -javaagent, with the variable that has it.
type option struct{ name, value, from string }

func javaOptions(environ, flags map[string]string) (all []option) {
	for _, variable := range optionVariables {
		for word := range strings.FieldsSeq(environ[variable]) {
			word = strings.Trim(word, `"'`) // as in Compose's - KAFKA_OPTS="..."
			if name, value, _ := strings.Cut(word, "="); strings.HasPrefix(name, "-D") || strings.HasPrefix(name, "-javaagent:") {
				all = append(all, option{strings.TrimPrefix(name, "-D"), value, variable})
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(flags)) {
		all = append(all, option{name, flags[name], "--define"})
	}
	return all
}

// SystemProperties are those that a Kafka broker would get from the environment, overridden by flags.
func SystemProperties(environ, flags map[string]string) jaas.Properties {
	system := jaas.Properties{}
	for _, o := range javaOptions(environ, flags) {
		system[o.name] = o.value
	}
	return system
}

// defaultTruststore maps Java's default truststore to the keys that Kafka uses it in place of.
var defaultTruststore = map[string]string{
	"javax.net.ssl.trustStore": "ssl.truststore.location", "javax.net.ssl.trustStorePassword": "ssl.truststore.password", "javax.net.ssl.trustStoreType": "ssl.truststore.type",
}

// addTruststore adds Java's default truststore to properties that have no other.
func addTruststore(properties []flume.Property, options []option) []flume.Property {
	if !slices.ContainsFunc(options, func(o option) bool { return o.name == "javax.net.ssl.trustStore" }) ||
		slices.ContainsFunc(properties, func(p flume.Property) bool { return strings.Contains(p.Key, "ssl.truststore.") }) {
		return properties
	}
	for _, o := range options {
		if key := defaultTruststore[o.name]; key != "" {
			properties = append(properties, flume.Property{Key: key, Value: o.value, Pos: topologies.Pos{File: o.from}})
		}
	}
	return properties
}

// unusedOptions warns of each of Java's security options that the broker does not follow.
// It shows no values: some are passwords.
func (t *translation) unusedOptions(options []option, usesSASL bool) {
	for _, o := range options {
		why := "the broker does not run on Java"
		switch key := defaultTruststore[o.name]; {
		case strings.HasPrefix(o.name, "-javaagent:"):
			why += "; metrics are on the admin API, at /metrics"
		case strings.HasPrefix(o.name, "com.sun.management."):
			why = "there is no JMX; metrics are on the admin API, which --http-tls and --http-readers protect"
		case !securityOption.MatchString(o.name), strings.HasSuffix(o.name, ".debug"):
			continue
		case o.name == krb5Property && o.from != "--define" && o.value != jaas.FromEnvironment(func(name string) string { return t.in.Environ[name] })[o.name]:
			why = "set it in KAFKA_OPTS"
		case o.name == trust.RevocationProperty: // the node's settings honour or refuse it
			continue
		case strings.Contains(o.name, "CRLDP"), strings.Contains(o.name, "ocsp"):
			why = "nothing is fetched; name a file of revocation lists in " + trust.CRLSetting
		case o.name == jaas.FileProperty, o.name == krb5Property:
			if why = "no listener uses SASL"; usesSASL {
				continue
			}
		case key != "" && t.Line(key) != nil && t.Line(key).Pos.File == o.from:
			continue
		case strings.HasPrefix(o.name, "javax.net.ssl."):
			why = "listeners use ssl.keystore.* and ssl.truststore.*, and OAUTHBEARER the ssl.* options of its JAAS entry"
		case strings.HasPrefix(o.name, "jdk.tls."), o.name == "java.security.properties":
			why = "restrict TLS with ssl.enabled.protocols and ssl.cipher.suites"
		case strings.HasPrefix(o.name, "java.security.krb5."):
			why = "name a krb5.conf with -Djava.security.krb5.conf"
		case strings.HasPrefix(o.name, "zookeeper."):
			why = "ZooKeeper is not used"
		}
		name := o.name
		if !strings.HasPrefix(name, "-") {
			name = "-D" + name
		}
		t.add(&Line{Pos: topologies.Pos{File: o.from}}, NoEffect, codeDiffers, topologies.Warning, name+" has no effect on the broker: "+why, "")
	}
}
