package serverprops

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/configs"
	"github.com/sluicehq/sluice/topologies/flume"
)

// Paths of Apache's and Confluent's images.
const (
	apacheFile = "/mnt/shared/config/server.properties"
	secretsDir = "/etc/kafka/secrets"
)

// Places that are neither a file nor a variable.
const (
	environment  = "environment"
	imageDefault = "the image's default"
)

// notKeys matches the variables that configure Java, its logging, the start script or Confluent's REST proxy,
// and those that Kubernetes and Docker's links make for a service whose name begins with kafka.
var notKeys = regexp.MustCompile(`^KAFKA_((.*_)?OPTS|VERSION|HOME|DEBUG|DATA(_DIRS)?|CREATE_TOPICS(_SEPARATOR)?|.*_COMMAND|([0-9]+_)?(NAME|ENV_.*)|(TOOLS_)?LOG4J_.*|JMX_.*|REST_.*|` +
	`(.*_)?(SERVICE_HOST|SERVICE_PORT(_.*)?|PORT_[0-9]+_(TCP|UDP).*))$`)

// noEffectHere matches those of notKeys, and of Bitnami's own, whose owner may expect an effect.
var noEffectHere = regexp.MustCompile(`^(KAFKA_(HEAP_OPTS|(TOOLS_)?LOG4J_.*|JMX_.*|REST_.*|INITIAL_CONTROLLERS|CLIENT_(LISTENER(_NAME)?|SASL_MECHANISM))|JMX_PORT)$`)

// keyOf is the config that a variable sets, or "".
func keyOf(name, value string) string {
	rest, ok := strings.CutPrefix(name, "KAFKA_")
	if !ok || notKeys.MatchString(name) || strings.HasSuffix(name, "_PORT") && strings.HasPrefix(value, "tcp://") {
		return ""
	}
	rest = cmp.Or(bitnamiRenamed[rest], strings.TrimPrefix(rest, "CFG_"))
	return strings.NewReplacer("___", "-", "__", "_", "_", ".").Replace(strings.ToLower(rest))
}

// BrokerVariables names the variables in environ that would configure a broker in one of
// Kafka's images, as opposed to those of a client such as KAFKA_BOOTSTRAP_SERVERS.
func BrokerVariables(environ map[string]string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(environ)) {
		key := keyOf(name, environ[name])
		_, known := configs.Broker.Find(key)
		known = known || slices.Contains(structural, key) || key == zooKeeperKey || strings.HasPrefix(key, "listener.name.") || secretFile.MatchString(name)
		if environ[name] != "" && (known || bitnamiOnly.MatchString(name)) {
			names = append(names, name)
		}
	}
	return names
}

// variables turns the environment into properties, as the start scripts of Kafka's images do.
// A property's place is the name of its variable.
type variables struct {
	*Result
	root       string
	unread     map[string]string
	properties []flume.Property
}

// ReadsVariables reports whether Read takes the variables of Kafka's images.
func (in Input) ReadsVariables() bool {
	return in.Variables && (in.Unconfigured || in.Unprefixed && isDebezium(in.Environ) || len(BrokerVariables(in.Environ)) > 0 || in.mountedFile() != "")
}

// mountedFile is the server.properties that one of the images would start from, or "".
func (in Input) mountedFile() string {
	paths := []string{apacheFile, filepath.Join(bitnamiConfigDir(in.Environ), "server.properties")}
	if isDebezium(in.Environ) {
		paths = append(paths, debeziumFile)
	}
	return existing(in.Root, paths...)
}

// existing is the first of paths that exists below root, or "".
func existing(root string, paths ...string) string {
	for _, path := range paths {
		if _, err := os.Stat(filepath.Join(root, path)); err == nil {
			return filepath.Join(root, path)
		}
	}
	return ""
}

// placeKeys say where the node is, or that other containers belong to it.
var placeKeys = []string{"listeners", "advertised.listeners", "advertised.host.name", zooKeeperKey, "process.roles", votersKey, serversKey}

// addVariables returns the properties of the file, overridden by those of the variables and then by overrides.
func addVariables(r *Result, in Input, file, overrides []flume.Property) []flume.Property {
	v := &variables{Result: r, root: in.Root, unread: maps.Clone(in.Environ), properties: file}
	b := newBitnami(v)
	v.ClusterID = cmp.Or(v.take("CLUSTER_ID"), v.take("KAFKA_CLUSTER_ID"), v.take("KAFKA_KRAFT_CLUSTER_ID"))
	if names := BrokerVariables(in.Environ); r.File == filepath.Join(in.Root, b.configDir, "server.properties") {
		if len(names) > 0 {
			v.warn(r.File, "as in Bitnami's image, this file replaces "+strings.Join(names, ", "), "")
		}
		return append(file, overrides...)
	}
	files := v.takeAll(secretFile)
	v.mapNames(b.active)
	v.properties = append(v.properties, overrides...)
	declared := v.get("listeners") != ""
	switch {
	case b.active:
		b.defaultListener()
	case isDebezium(in.Environ):
		v.applyDebezium(in.Environ)
	case r.File == environment && !slices.ContainsFunc(placeKeys, v.hasVariable):
		v.put("advertised.listeners", "PLAINTEXT://localhost:9092", imageDefault) // as in Apache's image
	}
	v.deriveListeners()
	v.fillProtocolMap()
	v.fillKRaft(declared)
	v.restoreListenerNames()
	v.secretFiles(files)
	b.apply()
	v.joinZooKeeperBrokers()
	return v.properties
}

// take removes a variable from those that become keys by their names.
func (v *variables) take(name string) string {
	value := v.unread[name]
	delete(v.unread, name)
	return value
}

func (v *variables) takeAll(names *regexp.Regexp) map[string]string {
	taken := map[string]string{}
	for name := range v.unread {
		if names.MatchString(name) {
			if value := v.take(name); value != "" {
				taken[name] = value
			}
		}
	}
	return taken
}

// property is the one that counts for key, or the zero value.
func (v *variables) property(key string) flume.Property {
	for _, p := range slices.Backward(v.properties) {
		if p.Key == key {
			return p
		}
	}
	return flume.Property{}
}

func (v *variables) get(key string) string { return strings.TrimSpace(v.property(key).Value) }

// put replaces the value of key by one that follows from a variable.
func (v *variables) put(key, value, variable string) {
	v.remove(key)
	v.properties = append(v.properties, flume.Property{Key: key, Value: value, Pos: topologies.Pos{File: variable}})
}

func (v *variables) remove(keys ...string) {
	v.properties = slices.DeleteFunc(v.properties, func(p flume.Property) bool { return slices.Contains(keys, p.Key) })
}

// fill is put for a key that has no value.
func (v *variables) fill(key, value, variable string) {
	if v.get(key) == "" && value != "" {
		v.put(key, value, variable)
	}
}

func (v *variables) warn(place, message, hint string) {
	v.add(&Line{Pos: topologies.Pos{File: place}}, Noted, codeDiffers, topologies.Warning, message, hint)
}

func (v *variables) refuse(place, message, hint string) {
	v.add(&Line{Pos: topologies.Pos{File: place}}, Unsupported, codeInvalid, topologies.Error, message, hint)
}

// cannotApplySecret is for a variable that matters only with TLS or SASL.
func (v *variables) cannotApplySecret(variable, message, hint string) {
	v.cannotApply(&Line{Pos: topologies.Pos{File: variable}}, anySecurityKey, codeInvalid, message, hint)
}

// read returns the text of the file that a variable names, without its final line breaks.
func (v *variables) read(variable, path string) string {
	text, err := textfile.ReadRegular(path, fileBytesMax)
	if err != nil {
		v.cannotApplySecret(variable, err.Error(), fmt.Sprintf("mount the file there, readable by user %d", os.Getuid()))
	}
	return strings.TrimRight(string(text), "\r\n")
}

// mapNames adds a property for each unread variable. Of two for one key, the later wins.
func (v *variables) mapNames(isBitnami bool) {
	rank := func(name string) int {
		switch {
		case strings.HasPrefix(name, "KAFKA_CFG_"):
			return 1
		case isBitnami && bitnamiAlias.MatchString(name):
			return 2
		}
		return 0
	}
	for _, name := range slices.SortedFunc(maps.Keys(v.unread), func(a, b string) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a, b)) }) {
		key, value := keyOf(name, v.unread[name]), v.unread[name]
		if key == "" {
			continue
		}
		// The images write the value into a properties file, so Java's escapes apply.
		if parsed, faults := flume.Properties(name, []byte("k="+value)); len(parsed) == 1 && !topologies.Failed(faults, "") {
			value = parsed[0].Value
		}
		v.properties = append(v.properties, flume.Property{Key: key, Value: value, Pos: topologies.Pos{File: name}})
	}
}

var listenerHost = regexp.MustCompile(`://(\[[^\]]*\]|[^:,]*):`)

// deriveListeners listens on every interface, on the advertised ports.
func (v *variables) deriveListeners() {
	if told := v.property("advertised.listeners"); told.Pos.Line == 0 {
		v.fill("listeners", listenerHost.ReplaceAllString(told.Value, "://0.0.0.0:"), told.Pos.File)
	}
}

// protocols has the protocol of each listener and of the controller's, by name in upper case.
func (v *variables) protocols() map[string]security.Protocol {
	all, used := protocolMap(v.get(protocolMapKey)), map[string]security.Protocol{}
	for _, member := range configs.Members(strings.ToUpper(v.get("listeners") + "," + v.get("controller.listener.names"))) {
		name, _, _ := strings.Cut(member, "://")
		used[name] = all[name]
	}
	return used
}

func (v *variables) uses(kind func(security.Protocol) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(v.protocols())), kind)
}

// restoreListenerNames undoes what a single underscore does to SASL_SSL and SCRAM-SHA-256 in
// listener.name.*. Bitnami's image does so for some names; the others drop such a variable.
func (v *variables) restoreListenerNames() {
	known := protocolMap(v.get(protocolMapKey))
	maps.Copy(known, v.protocols())
	names := slices.SortedFunc(maps.Keys(known), func(a, b string) int { return cmp.Or(len(b)-len(a), cmp.Compare(a, b)) })
	dotted, scram := strings.NewReplacer("_", ".", "-", "."), strings.NewReplacer(".scram.sha.", ".scram-sha-")
	for i, p := range v.properties {
		if p.Pos.Line != 0 || !strings.HasPrefix(p.Key, "listener.name.") {
			continue
		}
		key := scram.Replace(p.Key)
		if _, found := configs.Broker.Find(key); !found {
			for _, name := range names {
				prefix := "listener.name." + strings.ToLower(name) + "."
				rest, ok := strings.CutPrefix(key, dotted.Replace(prefix))
				if _, found := configs.Broker.Find(prefix + rest); ok && found {
					key = prefix + rest
					break
				}
			}
		}
		v.properties[i].Key = key
	}
}

var secretFile = regexp.MustCompile(`^KAFKA_SSL_((KEYSTORE|TRUSTSTORE)_FILENAME|(KEYSTORE|TRUSTSTORE|KEY)_CREDENTIALS)$`)

// secretFiles applies the variables that name a store, or a file with its password, in
// secretsDir. The images read them only under some conditions, and then they win.
func (v *variables) secretFiles(files map[string]string) {
	advertisesTLS := strings.Contains(v.get("advertised.listeners"), "SSL://")
	for _, name := range slices.Sorted(maps.Keys(files)) {
		key := strings.NewReplacer("filename", "location", "credentials", "password").Replace(keyOf(name, ""))
		path := filepath.Join(v.root, secretsDir, files[name])
		wins := advertisesTLS && (!strings.Contains(key, "truststore") || strings.HasPrefix(v.get("ssl.client.auth"), "requ"))
		switch {
		case !v.uses(security.Protocol.TLS):
			v.warn(name, "it has no effect: no listener uses TLS", "")
		case !wins && v.get(key) != "":
			v.warn(name, "it has no effect: "+v.property(key).Pos.File+" sets "+key, "")
		case !wins && existing("", path) == "":
			v.warn(name, "it has no effect: there is no file "+path, "")
		case strings.HasSuffix(key, ".location"):
			v.put(key, path, name)
		default:
			v.put(key, v.read(name, path), name)
		}
	}
}

// joinZooKeeperBrokers makes a cluster of brokers that were written for ZooKeeper, once they are
// given its voters.
func (v *variables) joinZooKeeperBrokers() {
	voters := v.property(votersKey)
	if v.get(zooKeeperKey) == "" || voters.Value == "" || v.get("process.roles") != "" {
		return
	}
	values := map[string]string{}
	for _, p := range v.properties {
		values[p.Key] = strings.TrimSpace(p.Value)
	}
	for _, p := range kraftProperties(values, voters.Value) {
		v.put(p.Key, p.Value, cmp.Or(v.property(p.Key).Pos.File, voters.Pos.File))
	}
}

// unusedVariables adds a line for each variable that is no key and has no effect.
func (t *translation) unusedVariables() {
	for _, name := range slices.Sorted(maps.Keys(t.in.Environ)) {
		if t.Variables && t.in.Environ[name] != "" && noEffectHere.MatchString(name) {
			l := &Line{Pos: topologies.Pos{File: name}, Key: name, Shown: masked}
			t.Lines = append(t.Lines, l)
			t.noEffect(l, "it is for Java, or for what else Kafka's image holds")
		}
	}
}

// consents reports whether the user has chosen the listeners as Kafka's images are told
// to, or has asked for no protection by sluice's own settings. They may then be public, whatever their protocol.
func (t *translation) consents() bool {
	if l := t.Line("listeners"); l != nil && l.Pos.File != imageDefault {
		return t.Variables && (t.StartScript || l.Pos.File != t.in.Path)
	}
	overrides, _ := configs.AtStart(t.in.Given["broker-configs"]) // its own setting reports an error
	return t.Variables && (t.StartScript || t.in.Path == "") && !slices.ContainsFunc(slices.Collect(maps.Keys(overrides)), func(key string) bool {
		return configs.IsSecurity(key) && key != protocolMapKey && t.values[key] != ""
	}) && !slices.ContainsFunc([]string{"acls", "sasl-mechanisms", "initial-users", "tls-cert"}, t.given)
}
