package serverprops

import (
	"cmp"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/topologies/configs"
	"github.com/sluicehq/sluice/topologies/flume"
)

const (
	bitnamiOwnConfigDir = "/opt/bitnami/kafka/config"
	bitnamiPassword     = "bitnami" // of every user who is given none

	bitnamiLogins = `KAFKA_(CLIENT_(USERS|PASSWORDS)|(BROKER|INTER_BROKER|CONTROLLER)_(USER|PASSWORD))`
	bitnamiTLS    = `KAFKA_(CERTIFICATE_PASSWORD|TLS_(TYPE|TRUSTSTORE_FILE|(.+_)?CLIENT_AUTH))`
	bitnamiOthers = `KAFKA_(ENABLE_KRAFT|MOUNTED_CONF_DIR|INITIAL_CONTROLLERS|SKIP_KRAFT_STORAGE_INIT|CLIENT_(LISTENER(_NAME)?|SASL_MECHANISM))`
)

var (
	// bitnamiOnly matches the variables by which Bitnami's dialect is recognized.
	bitnamiOnly = regexp.MustCompile(`^(KAFKA_CFG_.*|ALLOW_PLAINTEXT_LISTENER|(` + bitnamiLogins + `|` + bitnamiTLS + `)(_FILE)?)$`)
	// bitnamiOwn matches its variables that are no keys.
	bitnamiOwn     = regexp.MustCompile(`^(` + bitnamiLogins + `|` + bitnamiTLS + `|` + bitnamiOthers + `)$`)
	bitnamiCommand = regexp.MustCompile(`^(KAFKA_)?(NODE_ID|BROKER_ID|CONTROLLER_QUORUM_VOTERS)_COMMAND$`)
	// bitnamiAlias matches the KAFKA_X that override KAFKA_CFG_X there.
	bitnamiAlias = regexp.MustCompile(`^KAFKA_((ADVERTISED_)?LISTENERS|(BROKER|NODE)_ID|CONTROLLER_QUORUM_VOTERS|PROCESS_ROLES|INTER_BROKER_LISTENER_NAME|` +
		`LISTENER_SECURITY_PROTOCOL_MAP|.*_REPLICATION_FACTOR|(DELETE_TOPIC|AUTO_CREATE_TOPICS)_ENABLE|LOGS?_(DIRS|RETENTION_(BYTES|HOURS)|SEGMENT_BYTES)|` +
		`MESSAGE_MAX_BYTES|NUM_PARTITIONS|SOCKET_.*_BYTES|SSL_ENDPOINT_IDENTIFICATION_ALGORITHM|TRANSACTION_STATE_LOG_MIN_ISR|ZOOKEEPER_CONNECT)$`)
	bitnamiRenamed = map[string]string{
		"LOGS_DIRS": "LOG_DIRS", "SEGMENT_BYTES": "LOG_SEGMENT_BYTES", "MAX_MESSAGE_BYTES": "MESSAGE_MAX_BYTES",
		"PORT_NUMBER": "PORT", "LOG_RETENTION_CHECK_INTERVALS_MS": "LOG_RETENTION_CHECK_INTERVAL_MS",
	}
)

func bitnamiConfigDir(environ map[string]string) string {
	return cmp.Or(environ["KAFKA_MOUNTED_CONF_DIR"], "/bitnami/kafka/config")
}

// bitnami makes the TLS and SASL configs that Bitnami's image makes of its own variables.
type bitnami struct {
	*variables
	active    bool // the environment is in this dialect
	configDir string
	jaasFile  string // if one is mounted
	own       map[string]string
}

// newBitnami takes that image's own variables out of v.
func newBitnami(v *variables) *bitnami {
	b := &bitnami{variables: v, configDir: bitnamiConfigDir(v.unread)}
	for _, name := range slices.Sorted(maps.Keys(v.unread)) {
		value := v.unread[name]
		b.active = b.active || value != "" && bitnamiOnly.MatchString(name)
		switch plain, isFile := strings.CutSuffix(name, "_FILE"); {
		case value == "":
		case isFile && (bitnamiOwn.MatchString(plain) || strings.HasSuffix(plain, "_CLUSTER_ID") || plain == "KAFKA_CFG_SASL_ENABLED_MECHANISMS"):
			v.unread[plain] = v.read(name, filepath.Join(v.root, v.take(name)))
		case name == "KAFKA_OPTS_FILE":
			v.cannotApplySecret(name, "Java's options are not read from a file", "set KAFKA_OPTS")
		case bitnamiCommand.MatchString(name):
			b.checkCommand(name)
		}
	}
	b.own = v.takeAll(bitnamiOwn)
	if b.jaasFile = b.mounted("kafka_jaas.conf"); b.jaasFile != "" && v.System[jaas.FileProperty] == "" {
		v.System[jaas.FileProperty] = b.jaasFile
	}
	return b
}

// checkCommand reports a command whose result the image's start script has not exported.
func (b *bitnami) checkCommand(name string) {
	const message = "only the image's start script runs commands"
	target := bitnamiCommand.FindStringSubmatch(name)[2]
	hint := "set KAFKA_CFG_" + target + " to its result"
	switch {
	case b.unread["KAFKA_"+target]+b.unread["KAFKA_CFG_"+target] != "":
	case strings.HasSuffix(target, "_VOTERS"): // each node would be a cluster of its own
		b.refuse(name, message, hint)
	default:
		b.warn(name, message, hint)
	}
}

// defaultListener keeps the node on port 9092 when another is advertised, as in ports: ["29092:9092"].
func (b *bitnami) defaultListener() {
	if told := b.property("advertised.listeners"); told.Pos.File == "KAFKA_CFG_ADVERTISED_LISTENERS" && onlyPlaintext(told.Value) {
		b.fill("listeners", "PLAINTEXT://:"+cmp.Or(b.get("port"), "9092"), told.Pos.File)
	}
}

// mounted is the path of a file in one of the two configuration folders, or "".
func (b *bitnami) mounted(name string) string {
	return existing(b.root, filepath.Join(b.configDir, name), filepath.Join(bitnamiOwnConfigDir, name))
}

func (b *bitnami) apply() {
	if !b.active {
		return
	}
	if _, listens := b.protocols()["CONTROLLER"]; listens {
		b.fill("controller.listener.names", "CONTROLLER", b.property("listeners").Pos.File)
	}
	for _, feature := range []struct {
		name, variables string
		kind            func(security.Protocol) bool
		apply           func()
	}{{"TLS", bitnamiTLS, security.Protocol.TLS, b.tls}, {"SASL", bitnamiLogins, security.Protocol.SASL, b.sasl}} {
		if b.uses(feature.kind) {
			feature.apply()
		} else {
			b.unused(feature.variables, "no listener uses "+feature.name)
		}
	}
}

func (b *bitnami) unused(variables, why string) {
	for name := range b.own {
		if regexp.MustCompile("^" + variables + "$").MatchString(name) {
			b.warn(name, "it has no effect: "+why, "")
		}
	}
}

func (b *bitnami) tls() {
	const typeName, passwordName, trustName = "KAFKA_TLS_TYPE", "KAFKA_CERTIFICATE_PASSWORD", "KAFKA_TLS_TRUSTSTORE_FILE"
	kind := strings.ToUpper(cmp.Or(b.own[typeName], "JKS"))
	if kind != "JKS" && kind != "PEM" {
		b.refuse(typeName, "it is JKS or PEM", "")
		return
	}
	certificate := func(name string) string {
		return cmp.Or(b.mounted("certs/"+name), filepath.Join(b.root, b.configDir, "certs", name))
	}
	if b.get("ssl.keystore.location")+b.get("ssl.keystore.key") == "" {
		b.fill("ssl.keystore.type", kind, typeName)
		if kind == "PEM" {
			b.put("ssl.keystore.key", b.read(typeName, certificate("kafka.keystore.key")), typeName)
			b.fill("ssl.keystore.certificate.chain", b.read(typeName, certificate("kafka.keystore.pem")), typeName)
		} else {
			b.put("ssl.keystore.location", certificate("kafka.keystore.jks"), typeName)
		}
	}
	if b.get("ssl.truststore.location")+b.get("ssl.truststore.certificates") == "" {
		b.fill("ssl.truststore.type", kind, typeName)
		b.put("ssl.truststore.location", cmp.Or(b.own[trustName], certificate("kafka.truststore."+strings.ToLower(kind))), trustName)
	}
	b.fill("ssl.key.password", b.own[passwordName], passwordName)
	if kind == "JKS" {
		b.fill("ssl.keystore.password", b.own[passwordName], passwordName)
		b.fill("ssl.truststore.password", b.own[passwordName], passwordName)
	}
	b.fill("ssl.client.auth", cmp.Or(b.own["KAFKA_TLS_CLIENT_AUTH"], "required"), "KAFKA_TLS_CLIENT_AUTH")
	for name, value := range b.own { // a listener that does not exist is an error later
		if rest, ok := strings.CutPrefix(name, "KAFKA_TLS_"); ok && strings.HasSuffix(rest, "_CLIENT_AUTH") {
			b.fill("listener.name."+strings.ToLower(strings.TrimSuffix(rest, "_CLIENT_AUTH"))+".ssl.client.auth", value, name)
		}
	}
}

// account is a user of Bitnami's variables.
type account struct{ name, password, variable string }

// clients are the users of KAFKA_CLIENT_USERS.
func (b *bitnami) clients() (all []account) {
	list := func(name, older, standard string) []string {
		return strings.FieldsFunc(cmp.Or(b.own[older], b.own[name], standard), func(c rune) bool { return strings.ContainsRune(",; \t\n", c) })
	}
	names, passwords := list("KAFKA_CLIENT_USERS", "KAFKA_BROKER_USER", "user"), list("KAFKA_CLIENT_PASSWORDS", "KAFKA_BROKER_PASSWORD", bitnamiPassword)
	if len(names) != len(passwords) {
		b.refuse("KAFKA_CLIENT_PASSWORDS", "it needs one password for each of KAFKA_CLIENT_USERS", "")
		return nil
	}
	for i, name := range names {
		all = append(all, account{name, passwords[i], "KAFKA_CLIENT_PASSWORDS"})
	}
	return all
}

// node is the user as whom nodes log in to each other.
func (b *bitnami) node(prefix, standard string) account {
	return account{cmp.Or(b.own[prefix+"_USER"], standard), cmp.Or(b.own[prefix+"_PASSWORD"], bitnamiPassword), prefix + "_PASSWORD"}
}

func (b *bitnami) sasl() {
	const mechanismsKey = "sasl.enabled.mechanisms"
	b.fill(mechanismsKey, "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "KAFKA_CFG_SASL_ENABLED_MECHANISMS")
	named := slices.ContainsFunc(slices.Collect(maps.Keys(b.own)), regexp.MustCompile(bitnamiLogins).MatchString)
	if b.jaasFile != "" || !named && b.System[jaas.FileProperty] != "" {
		unused := bitnamiLogins
		if strings.Contains(b.get(mechanismsKey), "SCRAM") && b.own["KAFKA_CLIENT_PASSWORDS"] != "" { // a JAAS file has no SCRAM users
			b.store(b.clients()...)
			unused = `KAFKA_(INTER_BROKER|CONTROLLER)_(USER|PASSWORD)`
		}
		b.unused(unused, "the JAAS file takes its place")
		return
	}
	if !named && slices.ContainsFunc(b.properties, func(p flume.Property) bool { return strings.HasSuffix(p.Key, "sasl.jaas.config") }) {
		return // whoever writes JAAS entries and names no users does not expect the default one
	}
	protocols := b.protocols()
	controller := strings.ToUpper(b.get("controller.listener.names"))
	interBroker := strings.ToUpper(cmp.Or(b.get("inter.broker.listener.name"), b.get("security.inter.broker.protocol"), "INTERNAL"))
	for prefix, listener := range map[string]string{"KAFKA_CONTROLLER": controller, "KAFKA_INTER_BROKER": interBroker} {
		if !protocols[listener].SASL() {
			b.unused(prefix+"_(USER|PASSWORD)", "that listener does not use SASL")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(protocols)) {
		if !protocols[name].SASL() {
			continue
		}
		var self account
		users, own := b.clients(), "listener.name."+strings.ToLower(name)+"."+mechanismsKey
		switch name {
		case controller:
			self = b.node("KAFKA_CONTROLLER", "controller_user")
			users = []account{self}
			b.fill(own, b.get("sasl.mechanism.controller.protocol"), "KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL")
		case interBroker:
			self = b.node("KAFKA_INTER_BROKER", "user")
			users = append(users, self)
		}
		for _, mechanism := range configs.Members(strings.ToUpper(cmp.Or(b.get(own), b.get(mechanismsKey)))) {
			b.login(Login{name, mechanism}, self, users)
		}
	}
}

// login lets users in by l. self is the node's own account, if l is for other nodes.
func (b *bitnami) login(l Login, self account, users []account) {
	entry := jaas.Entry{Flag: "required", Options: map[string]string{}}
	if self.name != "" {
		entry.Options["username"], entry.Options["password"] = self.name, self.password
	}
	switch {
	case l.Mechanism == "PLAIN" && b.get(l.Key()) == "":
		entry.Module = "org.apache.kafka.common.security.plain.PlainLoginModule"
		for _, u := range users {
			entry.Options["user_"+u.name] = u.password
			b.warnOfDefault(u)
		}
	case strings.HasPrefix(l.Mechanism, "SCRAM-"):
		entry.Module = "org.apache.kafka.common.security.scram.ScramLoginModule"
		// A stored user may log in on every listener, so a node's default account is left out.
		b.store(slices.DeleteFunc(slices.Clone(users), func(u account) bool { return u == self && u.password == bitnamiPassword })...)
	default:
		return
	}
	b.fill(l.Key(), jaasText(entry), "KAFKA_CLIENT_USERS")
}

// store makes SCRAM users. Of two with one name, the first stays.
func (b *bitnami) store(users ...account) {
	for _, u := range users {
		if _, twice := b.Users[u.name]; !twice {
			b.Users[u.name] = u.password
			b.warnOfDefault(u)
		}
	}
}

func (b *bitnami) warnOfDefault(u account) {
	if u.password == bitnamiPassword {
		b.warn(u.variable, "user "+u.name+" has the default password of Bitnami's image, which everyone knows", "set another")
	}
}
