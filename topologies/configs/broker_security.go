package configs

import (
	"math"
	"slices"
	"strings"
)

const (
	kafkaSecurity = "org.apache.kafka.common.security."
	noLogins      = "it configures how a Kafka broker logs in to another; nodes authenticate each other with a key or certificates"
)

// brokerSecurity are the configs of TLS, SASL and ACLs. All are read at start. A class
// is accepted only if it is Kafka's own, whose behaviour is built in.
var brokerSecurity = atStart(join(
	Table{
		{Name: "listener.security.protocol.map", Type: String, Default: "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL", Form: protocolMap,
			Doc: "The protocol of each named listener."},

		{Name: "ssl.allow.dn.changes", Type: Boolean, Default: "true", Doc: "Whether a reloaded certificate may have another subject."},
		{Name: "ssl.allow.san.changes", Type: Boolean, Default: "true", Doc: "Whether a reloaded certificate may lack a former host name."},
		{Name: "ssl.cipher.suites", Type: List, Empty: true, Doc: "The cipher suites that a listener accepts."},
		{Name: "ssl.client.auth", Type: String, Default: "none", Form: anyCase("required", "requested", "none"), Doc: "Whether clients must show a certificate."},
		{Name: "ssl.crl.location", Type: String, Doc: "The file with certificate revocation lists. It is reloaded when it changes. Not in Apache Kafka."},
		{Name: "ssl.enabled.protocols", Type: List, Default: "TLSv1.2,TLSv1.3", Empty: true, Doc: "The TLS versions that a listener accepts."},
		{Name: "ssl.endpoint.identification.algorithm", Type: String, Default: "https", Form: anyCase("https", ""), Doc: "Whether a node checks the host name in another node's certificate, where a server.properties secures their traffic; empty turns that off."},
		{Name: "ssl.engine.factory.class", Type: Class, Form: builtIn(kafkaSecurity + "ssl.DefaultSslEngineFactory"), Doc: "Only Kafka's default."},
		{Name: "ssl.key.password", Type: Password, Doc: "The password of the private key."},
		{Name: "ssl.keystore.certificate.chain", Type: Password, Doc: "The node's certificate chain as PEM text."},
		{Name: "ssl.keystore.key", Type: Password, Doc: "The node's private key as PEM text."},
		{Name: "ssl.keystore.location", Type: String, Doc: "The file with the node's key and certificate chain. It is reloaded when it changes."},
		{Name: "ssl.keystore.password", Type: Password, Doc: "The password of the keystore."},
		{Name: "ssl.keystore.type", Type: String, Default: "JKS", Doc: "JKS, PKCS12 or PEM."},
		{Name: "ssl.principal.mapping.rules", Type: String, Default: "DEFAULT", Doc: "How a client certificate's subject becomes a user name."},
		{Name: "ssl.protocol", Type: String, Default: "TLSv1.3", Doc: "TLS, TLSv1.2 or TLSv1.3; ssl.enabled.protocols chooses the versions."},
		{Name: "ssl.provider", Type: String, Form: builtIn("SunJSSE"), Doc: "Only Java's default."},
		{Name: "ssl.truststore.certificates", Type: Password, Doc: "The trusted CA certificates as PEM text."},
		{Name: "ssl.truststore.location", Type: String, Doc: "The file with the trusted CA certificates. It is reloaded when it changes."},
		{Name: "ssl.truststore.password", Type: Password, Doc: "The password of the truststore."},
		{Name: "ssl.truststore.type", Type: String, Default: "JKS", Doc: "JKS, PKCS12 or PEM."},

		{Name: "connection.failed.authentication.delay.ms", Type: Int, Default: "100", Max: math.MaxInt32, Doc: "How long the answer to a failed login is delayed."},
		{Name: "connections.max.reauth.ms", Type: Long, Default: "0", Doc: "How long a SASL session lasts before the client must log in again; 0 is forever."},
		{Name: "principal.builder.class", Type: Class, Default: defaultPrincipalBuilder, Form: builtIn(defaultPrincipalBuilder), Doc: "Only Kafka's default."},
		{Name: "sasl.enabled.mechanisms", Type: List, Default: "GSSAPI", Empty: true, Doc: "The SASL mechanisms that a listener offers."},
		{Name: "sasl.jaas.config", Type: Password, Doc: "A mechanism's JAAS entry, as listener.name.LISTENER.MECHANISM.sasl.jaas.config."},
		{Name: "sasl.kerberos.principal.to.local.rules", Type: List, Default: "DEFAULT", Form: anyText, Empty: true, Doc: "How a Kerberos principal becomes a user name."},
		{Name: "sasl.kerberos.service.name", Type: String, Doc: "The node's Kerberos service name."},
		{Name: "sasl.oauthbearer.allow.unverified.audience", Type: Boolean, Default: "false", Doc: "Whether tokens are accepted without an expected audience."},
		{Name: "sasl.oauthbearer.allow.unverified.issuer", Type: Boolean, Default: "false", Doc: "Whether tokens are accepted without an expected issuer."},
		{Name: "sasl.oauthbearer.clock.skew.seconds", Type: Int, Default: "30", Doc: "The allowed difference between the issuer's clock and the node's."},
		{Name: "sasl.oauthbearer.expected.audience", Type: List, Empty: true, Doc: "The audiences of which a token must name one."},
		{Name: "sasl.oauthbearer.expected.issuer", Type: String, Doc: "The issuer that a token must name."},
		{Name: "sasl.oauthbearer.jwks.endpoint.refresh.ms", Type: Long, Default: "3600000", Doc: "How often the issuer's keys are fetched."},
		{Name: "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", Type: Long, Default: "10000", Doc: "The longest wait between two attempts to fetch them."},
		{Name: "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", Type: Long, Default: "100", Doc: "The first such wait."},
		{Name: "sasl.oauthbearer.jwks.endpoint.url", Type: String, Sensitive: true, Doc: "Where the issuer's keys are. It is not described, as a URL may hold a password."},
		{Name: "sasl.oauthbearer.jwt.validator.class", Type: Class, Default: kafkaSecurity + "oauthbearer.DefaultJwtValidator",
			Form: builtIn(kafkaSecurity+"oauthbearer.DefaultJwtValidator", kafkaSecurity+"oauthbearer.BrokerJwtValidator"), Doc: "Only Kafka's own."},
		{Name: "sasl.oauthbearer.scope.claim.name", Type: String, Default: "scope", Doc: "The claim with a token's scope."},
		{Name: "sasl.oauthbearer.sub.claim.name", Type: String, Default: "sub", Doc: "The claim with the user name."},
		{Name: "sasl.server.callback.handler.class", Type: Class, Doc: "Only Kafka's own.", Form: builtIn(
			kafkaSecurity+"oauthbearer.OAuthBearerValidatorCallbackHandler", kafkaSecurity+"oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
			kafkaSecurity+"plain.internals.PlainServerCallbackHandler", kafkaSecurity+"scram.internals.ScramServerCallbackHandler")},
		{Name: "sasl.server.max.receive.size", Type: Int, Default: "524288", Doc: "The largest request before a client has logged in."},

		{Name: "delegation.token.expiry.check.interval.ms", Type: Long, Default: "3600000", Min: 1, Max: math.MaxInt64, Doc: "How often expired delegation tokens are removed, at most once a second. They are refused from their expiry on."},
		{Name: "delegation.token.expiry.time.ms", Type: Long, Default: "86400000", Min: 1, Max: math.MaxInt64, Doc: "How long a delegation token lasts after its creation or renewal."},
		{Name: "delegation.token.master.key", Type: Password, Doc: "The name of delegation.token.secret.key before Kafka 2.8."},
		{Name: "delegation.token.max.lifetime.ms", Type: Long, Default: "604800000", Min: 1, Max: math.MaxInt64, Doc: "How long a delegation token lasts with all its renewals, up to about 35 years."},
		{Name: "delegation.token.secret.key", Type: Password, Doc: "Turns delegation tokens on. It must be the same on every node. --delegation-token-key-file overrides it."},

		{Name: "allow.everyone.if.no.acl.found", Type: Boolean, Default: "false", Doc: "Whether a resource without any ACL is open to everyone."},
		{Name: "authorizer.class.name", Type: String, Doc: "Turns ACLs on. Only Kafka's own authorizers.", Form: builtIn(
			StandardAuthorizer, "kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer")},
		{Name: "super.users", Type: String, Doc: "Principals that ACLs do not restrict, with semicolons between them."},
	},
	noEffect("there are no Java security providers; TLS is Go's", Table{
		{Name: "ssl.keymanager.algorithm", Type: String, Default: "SunX509", Form: javaAlgorithm},
		{Name: "ssl.secure.random.implementation", Type: String},
		{Name: "ssl.trustmanager.algorithm", Type: String, Default: "PKIX", Form: javaAlgorithm},
	}),
	noEffect(noLogins, Table{
		{Name: "sasl.client.callback.handler.class", Type: Class, Form: kafkasClass},
		{Name: "sasl.kerberos.kinit.cmd", Type: String, Default: "/usr/bin/kinit"},
		{Name: "sasl.kerberos.ticket.renew.jitter", Type: Double, Default: "0.05"},
		{Name: "sasl.kerberos.ticket.renew.window.factor", Type: Double, Default: "0.8"},
		{Name: "sasl.login.callback.handler.class", Type: Class, Form: kafkasClass},
		{Name: "sasl.login.class", Type: Class, Form: kafkasClass},
		{Name: "sasl.login.connect.timeout.ms", Type: Int},
		{Name: "sasl.login.read.timeout.ms", Type: Int},
		{Name: "sasl.login.refresh.buffer.seconds", Type: Short, Default: "300"},
		{Name: "sasl.login.refresh.min.period.seconds", Type: Short, Default: "60"},
		{Name: "sasl.login.refresh.window.factor", Type: Double, Default: "0.8"},
		{Name: "sasl.login.refresh.window.jitter", Type: Double, Default: "0.05"},
		{Name: "sasl.login.retry.backoff.max.ms", Type: Long, Default: "10000"},
		{Name: "sasl.login.retry.backoff.ms", Type: Long, Default: "100"},
		{Name: "sasl.oauthbearer.assertion.algorithm", Type: String, Default: "RS256"},
		{Name: "sasl.oauthbearer.assertion.claim.aud", Type: String},
		{Name: "sasl.oauthbearer.assertion.claim.exp.seconds", Type: Int, Default: "300"},
		{Name: "sasl.oauthbearer.assertion.claim.iss", Type: String},
		{Name: "sasl.oauthbearer.assertion.claim.jti.include", Type: Boolean, Default: "false"},
		{Name: "sasl.oauthbearer.assertion.claim.nbf.seconds", Type: Int, Default: "60"},
		{Name: "sasl.oauthbearer.assertion.claim.sub", Type: String},
		{Name: "sasl.oauthbearer.assertion.file", Type: String},
		{Name: "sasl.oauthbearer.assertion.private.key.file", Type: String},
		{Name: "sasl.oauthbearer.assertion.private.key.passphrase", Type: Password},
		{Name: "sasl.oauthbearer.assertion.template.file", Type: String},
		{Name: "sasl.oauthbearer.client.credentials.client.id", Type: String},
		{Name: "sasl.oauthbearer.client.credentials.client.secret", Type: Password},
		{Name: "sasl.oauthbearer.jwt.retriever.class", Type: Class, Default: kafkaSecurity + "oauthbearer.DefaultJwtRetriever", Form: kafkasClass},
		{Name: "sasl.oauthbearer.scope", Type: String},
		{Name: "sasl.oauthbearer.token.endpoint.url", Type: String, Sensitive: true}, // it may hold a password
	}),
	refused("Java plug-ins cannot be loaded", Table{
		{Name: "security.providers", Type: String},
	}),
))

const defaultPrincipalBuilder = kafkaSecurity + "authenticator.DefaultKafkaPrincipalBuilder"

// atStart marks configs that are read once, when the node starts.
func atStart(t Table) Table {
	for i := range t {
		t[i].ReadOnly, t[i].AtStart = true, true
		t[i].Sensitive = t[i].Sensitive || t[i].Type == Password
	}
	return t
}

// perListener reports whether a listener may have its own value of a security config.
func perListener(name string) bool {
	return strings.HasPrefix(name, "ssl.") || name == "principal.builder.class" || perMechanism(name)
}

// perMechanism reports whether a listener may have a value for each SASL mechanism.
func perMechanism(name string) bool {
	return strings.HasPrefix(name, "sasl.") || name == "connections.max.reauth.ms"
}

// StandardAuthorizer is the value of authorizer.class.name that turns ACLs on.
const StandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

var mechanisms = []string{"gssapi", "oauthbearer", "plain", "scram-sha-256", "scram-sha-512"}

// builtIn accepts no class, or one of those whose behaviour sluice has.
func builtIn(classes ...string) *Form {
	return &Form{
		Fits: func(value string) bool {
			value = strings.TrimSpace(value)
			return value == "" || slices.Contains(classes, value)
		},
		Want: strings.Join(classes, " or ") + " (Java plug-ins cannot be loaded)",
	}
}

func anyCase(values ...string) *Form {
	return &Form{
		Fits: func(value string) bool {
			return slices.ContainsFunc(values, func(v string) bool { return strings.EqualFold(v, strings.TrimSpace(value)) })
		},
		Want: `"` + strings.Join(values, `" or "`) + `"`,
	}
}

var (
	kafkasClass = &Form{
		Fits: func(value string) bool {
			value = strings.TrimSpace(value)
			return value == "" || strings.HasPrefix(value, kafkaSecurity)
		},
		Want: "one of Kafka's own classes (Java plug-ins cannot be loaded)",
	}
	javaAlgorithm = anyCase("PKIX", "SunX509", "NewSunX509", "SunPKIX", "X509", "X.509")
	// anyText is for a list whose members may hold commas: its reader checks it.
	anyText = &Form{Fits: func(string) bool { return true }}

	protocolMap = &Form{
		Fits: func(value string) bool {
			var names []string
			for _, member := range Members(strings.ToUpper(value)) {
				name, protocol, _ := strings.Cut(member, ":")
				name = strings.TrimSpace(name)
				if slices.Contains(names, name) || !slices.Contains([]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, strings.TrimSpace(protocol)) {
					return false
				}
				names = append(names, name)
			}
			return true
		},
		Want: "a list of distinct NAME:PROTOCOL, each with PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL",
	}
)

// IsSecurity reports whether name, with or without a listener's prefix, is a broker config
// of TLS, SASL or ACLs that has an effect.
func IsSecurity(name string) bool {
	c, known := Broker.Find(name)
	return known && !c.Passive && slices.ContainsFunc(brokerSecurity, func(s Config) bool { return name == s.Name || strings.HasSuffix(name, "."+s.Name) })
}
