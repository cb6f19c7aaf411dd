package securityinit

import (
	"fmt"
	"strings"
)

const mechanism = "SCRAM-SHA-512"

// settings returns a node's settings file. A founder starts the cluster; others join it.
func (l *layout) settings(n node, founder bool) []byte {
	var b []byte
	set := func(name, value string) { b = fmt.Appendf(b, "%s: %q\n", name, value) }
	file := func(name, file string) { set(name, "${settings.dir}/"+file) }
	b = fmt.Appendf(b, "# Settings of node %s, for sluice serve --settings. Flags override them.\n", n.Name)
	set("node", n.Name)
	b = append(b, "\n# Kafka clients: TLS, a password, and only what an ACL allows.\n"...)
	set("kafka", "SASL_SSL://"+n.listen(n.Ports.Kafka))
	if !n.local() {
		set("kafka-advertise", "SASL_SSL://"+n.address(n.Ports.Kafka))
	}
	file("tls-cert", keystoreFile)
	set("sasl-mechanisms", "SCRAM-SHA-256,SCRAM-SHA-512")
	file("initial-users", usersFile)
	b = append(b, "acls: true\n"...)
	set("super-users", "User:"+l.Admin)
	b = append(b, "\n# The admin API: HTTPS, and the same users.\n"...)
	set("http", n.listen(n.Ports.HTTP))
	b = append(b, "http-tls: true\n"...)
	if !n.local() {
		set("http-hosts", strings.Join(n.dnsNames(), ","))
	}
	if len(l.Nodes) == 1 {
		return b
	}
	b = append(b, "\n# Other nodes: mutual TLS and a shared key.\n"...)
	set("cluster", n.listen(n.Ports.Cluster))
	if !n.local() {
		set("cluster-advertise", n.address(n.Ports.Cluster))
	}
	set("routes", l.list(func(n node) string { return "nats://" + n.address(n.Ports.Cluster) }))
	if founder {
		set("bootstrap", l.list(func(n node) string { return n.Name }))
		set("bootstrap-expect", fmt.Sprint(len(l.Nodes)))
	}
	file("cluster-key", clusterKeyFile)
	file("cluster-cert", keystoreFile)
	file("cluster-cert-key", keystoreFile)
	file("cluster-ca", caCertFile)
	return b
}

// clientProperties holds the CA itself, so that the file works wherever it is copied.
func (l *layout) clientProperties(password string, ca []byte) []byte {
	return fmt.Appendf(nil, `# Credentials of the user %[2]s, for sluice's commands and Kafka's tools (--command-config).
bootstrap.servers=%[1]s
security.protocol=SASL_SSL
sasl.mechanism=%[4]s
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="%[2]s" password="%[3]s";
ssl.truststore.type=PEM
ssl.truststore.certificates=%[5]s
`, l.bootstrapServers(), l.Admin, password, mechanism, strings.ReplaceAll(strings.TrimSpace(string(ca)), "\n", "\\n\\\n  "))
}

// kcatConfig says the same by librdkafka's names.
func (l *layout) kcatConfig(password, caPath string) []byte {
	return fmt.Appendf(nil, `# Credentials of the user %[2]s, for kcat -F and other librdkafka clients.
bootstrap.servers=%[1]s
security.protocol=SASL_SSL
sasl.mechanisms=%[4]s
sasl.username=%[2]s
sasl.password=%[3]s
ssl.ca.location=%[5]s
`, l.bootstrapServers(), l.Admin, password, mechanism, caPath)
}
