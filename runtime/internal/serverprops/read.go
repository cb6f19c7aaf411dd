// Package serverprops turns the server.properties of an Apache Kafka node into sluice's
// settings and broker configs, and says what becomes of each line. It reads the variables of
// Kafka's container images as further lines.
package serverprops

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/configs"
	"github.com/sluicehq/sluice/topologies/flume"
)

// Limits of the file, and of each file that a config provider reads.
const (
	fileBytesMax  = 1 << 20
	propertiesMax = 2000
)

// Input is the file and what overrides it.
type Input struct {
	Path    string
	Environ map[string]string
	// Given are the settings from flags, the environment and the settings file.
	Given map[string]string
	// HTTP is the default address of the admin API.
	HTTP string
	// Variables allows the variables and the mounted files of Kafka's images. Path may then be empty.
	Variables bool
	// Unprefixed lets Debezium's variables alone configure the node. Their names are so general
	// that a node with topology files may have them for another purpose.
	Unprefixed bool
	// Unconfigured means that the node runs as Kafka's image even without any variable.
	Unconfigured bool
	// StartScript means that kafka-server-start names the file. In the image it then counts as a mounted one.
	StartScript bool
	// Overrides are broker configs as name=value. They win over that file and the KAFKA_* variables.
	Overrides []string
	// Properties are the Java system properties given as flags.
	Properties map[string]string
	// Root is where the paths of images and pods begin; "" is /.
	Root string
}

// Setting is a value for one of sluice's settings.
type Setting struct {
	Value string
	From  string // FILE:LINE, or the file if the value is Kafka's default
}

// Result is what a file amounts to.
type Result struct {
	*Report
	Settings map[string]Setting // by the names of the flags
	Configs  map[string]string  // the broker configs that are no settings
	// ControllerOnly means that process.roles lacks broker.
	ControllerOnly bool
	// Keystore is the listener whose ssl.* configs secure the traffic between nodes.
	Keystore string
	// Login is the JAAS entry whose password the nodes share.
	Login Login
	// System are Java's system properties.
	System jaas.Properties
	// Users are the passwords of the SCRAM users that a new cluster begins with, by name.
	Users map[string]string

	unapplied []unapplied
}

// translation is a Result in the making.
type translation struct {
	Result
	in     Input
	values map[string]string // of the file with its references resolved, and of broker-configs
}

// Read translates a file. If it has errors, the error is an *Error with all of them.
func Read(in Input) (*Result, error) {
	t := &translation{in: in, values: map[string]string{}}
	t.Result = Result{
		Report: &Report{File: in.Path, Variables: in.ReadsVariables(), StartScript: in.StartScript}, Settings: map[string]Setting{}, Configs: map[string]string{},
		System: SystemProperties(in.Environ, in.Properties), Users: map[string]string{},
	}
	properties, err := t.properties()
	if err != nil {
		return nil, err
	}
	options := javaOptions(in.Environ, in.Properties)
	t.classify(addTruststore(properties, options))
	t.unusedVariables()
	overrides, _ := configs.AtStart(in.Given["broker-configs"]) // its own setting reports an error
	maps.Copy(t.values, overrides)
	t.plainSettings()
	t.dataDirectory()
	id := t.nodeID()
	t.Consent.Clients, t.Consent.Nodes = t.consents() && !t.given("kafka"), t.consents() && !t.given("cluster")
	all, ok := t.listeners()
	t.reportUnapplied(all)
	if ok {
		t.quorum(id, all)
		t.unusedOptions(options, t.uses(all)["sasl"])
	}
	return &t.Result, t.Err()
}

// properties are those of the file, and then those of the variables.
func (t *translation) properties() (properties []flume.Property, err error) {
	if t.Variables {
		t.File = cmp.Or(t.File, t.in.mountedFile())
	}
	if t.File == "" {
		t.File = environment
	} else if properties, t.Faults, err = readProperties(t.File); err != nil {
		return nil, err
	}
	overrides, err := parseOverrides(t.in.Overrides)
	switch {
	case err != nil:
		return nil, err
	case t.Variables:
		properties = addVariables(&t.Result, t.in, properties, overrides)
	case len(overrides) > 0:
		properties = append(properties, overrides...)
	case len(properties) == 0 && len(t.Faults) == 0:
		t.fail("", "the file sets nothing", "give a Kafka node's server.properties")
	}
	return properties, nil
}

// Recognize reports whether path holds a Kafka node's properties rather than a topology.
func Recognize(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(path)) {
		return false
	}
	properties, _, _ := readProperties(path)
	kafkas := false
	for _, p := range properties {
		if parts := strings.Split(p.Key, "."); p.Key == "agents" || p.Key == "topics" || len(parts) > 1 && slices.Contains([]string{"sources", "channels", "sinks"}, parts[1]) {
			return false
		}
		_, known := configs.Broker.Find(p.Key)
		kafkas = kafkas || known || p.Key == zooKeeperKey
	}
	return kafkas
}

func readProperties(path string) ([]flume.Property, []topologies.Fault, error) {
	data, err := textfile.Read(path, fileBytesMax)
	if err != nil {
		return nil, nil, err
	}
	if bytes.IndexByte(data, 0) >= 0 {
		return nil, nil, fmt.Errorf("%s is not a properties file: it has NUL bytes; save it as UTF-8", path)
	}
	properties, faults := flume.Properties(path, data)
	if len(properties) > propertiesMax {
		return nil, nil, fmt.Errorf("%s has more than %d properties", path, propertiesMax)
	}
	faults = slices.DeleteFunc(faults, func(f topologies.Fault) bool { return f.Severity != topologies.Error })
	for i := range faults {
		faults[i].Flume = ""
	}
	return properties, faults, nil
}

// set gives a setting the value that the line of key implies.
func (t *translation) set(setting, value, key string) {
	from := t.File
	if l := t.Line(key); l != nil {
		from = l.Place()
	}
	t.Settings[setting] = Setting{value, from}
}

func (t *translation) given(setting string) bool {
	_, ok := t.in.Given[setting]
	return ok
}

// overridden reports whether setting is given elsewhere, and notes that on the line of key.
func (t *translation) overridden(setting, key string) bool {
	if t.given(setting) {
		t.noEffect(t.Line(key), "--"+setting+" overrides it")
	}
	return t.given(setting)
}

// plainSettings translates the keys that are settings by another name. Kafka's default
// applies where the file is silent, but sluice's replication factor, which is safer.
func (t *translation) plainSettings() {
	for _, s := range []struct{ key, setting, standard, unit string }{
		{"auto.create.topics.enable", "auto-create-topics", "true", ""},
		{"num.partitions", "num-partitions", "1", ""},
		{"default.replication.factor", "default-replication-factor", "", ""},
		{"group.initial.rebalance.delay.ms", "group-initial-rebalance-delay", "3000", "ms"},
		{"offsets.topic.num.partitions", "offsets-topic-num-partitions", "50", ""},
		{"transaction.state.log.num.partitions", "transaction-state-log-num-partitions", "50", ""},
		{"broker.rack", "rack", "", ""},
	} {
		value, ok := t.values[s.key]
		if !ok {
			value = s.standard
		}
		if !t.overridden(s.setting, s.key) && value != "" {
			t.set(s.setting, value+s.unit, s.key)
		}
	}
}

// overridePlace is the place of a property from the command line of kafka-server-start.
const overridePlace = "--override"

// parseOverrides reads name=value pairs. Of two with one name, only the later is kept.
func parseOverrides(pairs []string) (overrides []flume.Property, err error) {
	if len(pairs) > propertiesMax {
		return nil, fmt.Errorf("%s is given more than %d times", overridePlace, propertiesMax)
	}
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return nil, errors.New(overridePlace + ": want name=value") // the text may be a secret
		}
		overrides = slices.DeleteFunc(overrides, func(p flume.Property) bool { return p.Key == key })
		overrides = append(overrides, flume.Property{Key: key, Value: value, Pos: topologies.Pos{File: overridePlace}})
	}
	return overrides, nil
}
