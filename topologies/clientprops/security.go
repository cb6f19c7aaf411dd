package clientprops

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/internal/security/trust"
)

// securitySettings are read together by secure, and only if security.protocol asks for them.
var securitySettings = append([]string{
	"security.protocol", "sasl.mechanism", "sasl.jaas.config", jaas.FileProperty,
	"ssl.truststore.location", "ssl.truststore.password", "ssl.truststore.certificates",
	"ssl.keystore.location", "ssl.keystore.password", "ssl.key.password", "ssl.keystore.key", "ssl.keystore.certificate.chain",
	"ssl.endpoint.identification.algorithm", "ssl.disableTLSHostnameVerification", "ssl.enabled.protocols",
	trust.CRLSetting, "ssl.cipher.suites", "ssl.engine.factory.class", "sasl.kerberos.service.name",
}, oauthSettings...)

// jvmSecuritySettings tune parts of the JVM that have no counterpart here.
var jvmSecuritySettings = []string{
	"security.providers", "ssl.keymanager.algorithm", "ssl.provider",
	"ssl.secure.random.implementation", "ssl.trustmanager.algorithm",
	"sasl.client.callback.handler.class", "sasl.login.class",
	"sasl.kerberos.kinit.cmd", "sasl.kerberos.min.time.before.relogin",
	"sasl.kerberos.ticket.renew.jitter", "sasl.kerberos.ticket.renew.window.factor",
	"sasl.login.refresh.buffer.seconds", "sasl.login.refresh.min.period.seconds",
	"sasl.login.refresh.window.jitter",
}

// withSecurity adds the security settings to a table of properties.
func withSecurity(properties map[string]property) map[string]property {
	for _, name := range securitySettings {
		properties[name] = property{apply: func(*Client, string) error { return nil }}
	}
	for _, name := range jvmSecuritySettings {
		properties[name] = property{inert: "it configures the JVM's security providers"}
	}
	for _, name := range []string{"ssl.protocol", "ssl.keystore.type", "ssl.truststore.type"} {
		properties[name] = property{inert: "it is detected", quiet: true}
	}
	return properties
}

func invalid(name, why string) []mistake { return []mistake{{Setting{Name: name}, why}} }

// secure sets up TLS and SASL. Its errors never quote a password or a key.
func (c *Client) secure() (wrong []mistake) {
	protocol := cmp.Or(strings.ToUpper(c.values["security.protocol"]), "PLAINTEXT")
	if !slices.Contains([]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, protocol) {
		return invalid("security.protocol", fmt.Sprintf("%q: want PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", c.values["security.protocol"]))
	}
	c.encrypted = strings.HasSuffix(protocol, "SSL")
	c.authenticated = strings.HasPrefix(protocol, "SASL")
	for _, name := range securitySettings {
		unused := strings.HasPrefix(name, "ssl.") && !c.encrypted || strings.HasPrefix(name, "sasl.") && !c.authenticated
		if unused && c.values[name] != "" {
			c.remark(name, "is ignored, as Kafka does: security.protocol is "+protocol)
		}
	}
	if c.encrypted {
		wrong = c.encrypt()
	}
	if c.authenticated {
		wrong = append(wrong, c.authenticate()...)
	}
	return wrong
}

// Secured reports whether the client uses TLS or SASL. Such a client has an identity of
// its own, so it goes through a listener even to a broker in the same process.
func (c *Client) Secured() bool { return c.encrypted || c.authenticated }
