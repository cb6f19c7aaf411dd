package clientprops

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicehq/sluice/topologies/tlsprops"
)

// securitySettings are read together by secure, and only if security.protocol asks for them.
var securitySettings = []string{
	"security.protocol", "sasl.mechanism", "sasl.jaas.config",
	"ssl.truststore.location", "ssl.truststore.password", "ssl.truststore.certificates",
	"ssl.keystore.location", "ssl.keystore.password", "ssl.key.password", "ssl.keystore.key", "ssl.keystore.certificate.chain",
	"ssl.endpoint.identification.algorithm", "ssl.disableTLSHostnameVerification", "ssl.enabled.protocols",
}

// jvmSecuritySettings tune parts of the JVM that have no counterpart here.
var jvmSecuritySettings = []string{
	"security.providers", "ssl.cipher.suites", "ssl.engine.factory.class", "ssl.keymanager.algorithm", "ssl.provider",
	"ssl.secure.random.implementation", "ssl.trustmanager.algorithm",
	"sasl.client.callback.handler.class", "sasl.login.callback.handler.class", "sasl.login.class",
	"sasl.kerberos.kinit.cmd", "sasl.kerberos.min.time.before.relogin", "sasl.kerberos.service.name",
	"sasl.kerberos.ticket.renew.jitter", "sasl.kerberos.ticket.renew.window.factor",
	"sasl.login.refresh.buffer.seconds", "sasl.login.refresh.min.period.seconds",
	"sasl.login.refresh.window.factor", "sasl.login.refresh.window.jitter",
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
	authenticated := strings.HasPrefix(protocol, "SASL")
	for _, name := range securitySettings {
		unused := strings.HasPrefix(name, "ssl.") && !c.encrypted || strings.HasPrefix(name, "sasl.") && !authenticated
		if unused && c.values[name] != "" {
			c.remark(name, "is ignored, as Kafka does: security.protocol is "+protocol)
		}
	}
	if c.encrypted {
		config := &tls.Config{MinVersion: tls.VersionTLS12}
		wrong = append(c.trust(config), c.identify(config)...)
		c.limitVersions(config)
		c.Options = append(c.Options, kgo.DialTLSConfig(config))
	}
	if authenticated {
		wrong = append(wrong, c.authenticate()...)
	}
	return wrong
}

// store is the path and password of the truststore or keystore. Like Flume's, it
// defaults to the one in the environment.
func (c *Client) store(kind string) (path, password string) {
	env := "FLUME_SSL_" + strings.ToUpper(kind)
	return cmp.Or(c.values["ssl."+kind+".location"], os.Getenv(env+"_PATH")),
		cmp.Or(c.values["ssl."+kind+".password"], os.Getenv(env+"_PASSWORD"))
}

// trust sets which brokers are trusted; by default those that the system trusts.
func (c *Client) trust(config *tls.Config) []mistake {
	if pem := c.values["ssl.truststore.certificates"]; pem != "" {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(unfoldPEM(pem)) {
			return invalid("ssl.truststore.certificates", "want certificates in PEM form")
		}
	} else if path, password := c.store("truststore"); path != "" {
		var err error
		if config.RootCAs, err = tlsprops.LoadTruststore(path, password); err != nil {
			return invalid("ssl.truststore.location", err.Error())
		}
	}
	algorithm, given := c.values["ssl.endpoint.identification.algorithm"]
	if given && algorithm == "" || strings.EqualFold(c.values["ssl.disableTLSHostnameVerification"], "true") {
		// crypto/tls can only skip the host name together with the chain.
		config.InsecureSkipVerify, config.VerifyConnection = true, verifyChain(config.RootCAs)
	}
	return nil
}

func verifyChain(roots *x509.CertPool) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
		for _, certificate := range state.PeerCertificates[1:] {
			options.Intermediates.AddCert(certificate)
		}
		_, err := state.PeerCertificates[0].Verify(options)
		return err
	}
}

// identify sets the client's certificate, if it has one.
func (c *Client) identify(config *tls.Config) []mistake {
	if key := c.values["ssl.keystore.key"]; key != "" {
		certificate, err := tls.X509KeyPair(unfoldPEM(c.values["ssl.keystore.certificate.chain"]), unfoldPEM(key))
		if err != nil {
			return invalid("ssl.keystore.key", "want an unencrypted key in PEM form that matches ssl.keystore.certificate.chain")
		}
		config.Certificates = []tls.Certificate{certificate}
		return nil
	}
	path, password := c.store("keystore")
	if path == "" {
		return nil
	}
	certificate, err := tlsprops.LoadKeystore(path, cmp.Or(c.values["ssl.key.password"], password))
	if err != nil {
		return invalid("ssl.keystore.location", err.Error())
	}
	config.Certificates = []tls.Certificate{certificate}
	return nil
}

var pemBoundary = regexp.MustCompile(`\s*(-----(?:BEGIN|END) [A-Z0-9 ]+-----)\s*`)

// unfoldPEM restores the line breaks that a properties file drops from PEM text.
func unfoldPEM(text string) []byte { return []byte(pemBoundary.ReplaceAllString(text, "\n$1\n")) }

func (c *Client) limitVersions(config *tls.Config) {
	enabled := list(c.values["ssl.enabled.protocols"])
	switch v12, v13 := slices.Contains(enabled, "TLSv1.2"), slices.Contains(enabled, "TLSv1.3"); {
	case v12 && !v13:
		config.MaxVersion = tls.VersionTLS12
	case v13 && !v12:
		config.MinVersion = tls.VersionTLS13
	case !v12 && len(enabled) > 0:
		c.remark("ssl.enabled.protocols", "names only obsolete versions; TLSv1.2 and TLSv1.3 are used")
	}
}

// jaasOption matches name=value in a login module's entry; the value may be quoted.
var jaasOption = regexp.MustCompile(`(\w+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([^\s;]+))`)

var jaasEscape = regexp.MustCompile(`\\(.)`)

func (c *Client) authenticate() []mistake {
	options := map[string]string{}
	for _, m := range jaasOption.FindAllStringSubmatch(c.values["sasl.jaas.config"], -1) {
		options[m[1]] = jaasEscape.ReplaceAllString(m[2]+m[3], "$1") + m[4]
	}
	user, password := options["username"], options["password"]
	salted := scram.Auth{User: user, Pass: password, IsToken: strings.EqualFold(options["tokenauth"], "true")}
	var mechanism sasl.Mechanism
	switch name := cmp.Or(c.values["sasl.mechanism"], "GSSAPI"); strings.ToUpper(name) {
	case "PLAIN":
		mechanism = plain.Auth{User: user, Pass: password}.AsMechanism()
	case "SCRAM-SHA-256":
		mechanism = salted.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		mechanism = salted.AsSha512Mechanism()
	default:
		return invalid("security.protocol", fmt.Sprintf("SASL mechanism %q is not supported; set sasl.mechanism to PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512", name))
	}
	if user == "" || password == "" {
		return invalid("security.protocol", `SASL needs sasl.jaas.config with username="…" and password="…"; a JAAS file is not read`)
	}
	c.Options = append(c.Options, kgo.SASL(mechanism))
	return nil
}
