package jvm

import (
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// TimeoutProperty sets Config.Timeout, in ms, among the properties of a Java class.
const TimeoutProperty = "sluice.java.timeout"

// DefaultTimeout is Config.Timeout without that property.
const DefaultTimeout = time.Minute

// secretMin keeps short values, which also occur by chance, from garbling the plugin's output.
const secretMin = 4

// Config says how to run a JVM.
type Config struct {
	// Name begins every error, such as the plugin's class name. It may be empty.
	Name    string
	Runtime javaclass.Runtime
	// Log gets what the JVM prints and logs.
	Log *slog.Logger
	// Timeout is how long a call may take before the JVM is killed. 0 is no limit.
	Timeout time.Duration
	// Secrets are masked in what the JVM prints, logs and throws.
	Secrets []string

	counters func(*Decoder) // may be nil
}

// ConfigFor checks the settings of a Java kind and returns the Config of its JVM. It starts nothing.
func ConfigFor(s topologies.Settings, log *slog.Logger) (Config, error) {
	class, ok := javaclass.Of(s.Kind())
	if !ok {
		return Config{}, fmt.Errorf("%s: not a Java class", s.Name())
	}
	c := Config{Name: class.Name, Runtime: class.Runtime, Log: log, Timeout: DefaultTimeout}
	if s.Has(TimeoutProperty) {
		ms, err := strconv.ParseInt(strings.TrimSpace(s.String(TimeoutProperty)), 10, 32)
		if err != nil || ms < 0 {
			s.Fail(TimeoutProperty, fmt.Sprintf("must be a number of milliseconds up to %d, or 0 for no limit", math.MaxInt32))
			return Config{}, s.Err()
		}
		c.Timeout = time.Duration(ms) * time.Millisecond
	}
	for name, value := range s.Values() {
		if (value.Secret || topologies.IsSecret(name)) && len(value.Text) >= secretMin {
			c.Secrets = append(c.Secrets, value.Text)
		}
	}
	return c, nil
}

// Component appends the class and the properties of a Java kind, for the host's Component.
func (e *Encoder) Component(s topologies.Settings) {
	class, _ := javaclass.Of(s.Kind())
	properties := map[string]string{}
	for name, value := range s.Values() {
		properties[name] = value.Text
	}
	delete(properties, TimeoutProperty) // some plugins pass all they get to a strict client
	e.Text(class.Name)
	e.Map(properties)
}

// WithSafeKafkaDefaults gives Flume's own Kafka source or sink, which a custom class of the client
// makes run, the acks and isolation level of sluice's. Idempotence stays off: Flume's client fails
// where a setting or the broker excludes it.
func WithSafeKafkaDefaults(s topologies.Settings) topologies.Settings {
	class, _ := javaclass.Of(s.Kind())
	native, ok := kinds.Lookup(s.Kind().Category, "kafka")
	if !ok || class.Name != native.Class {
		return s
	}
	asNative := topologies.NewSettings(native, s.Name(), s.Values())
	for _, name := range []string{"kafka.producer.acks", "kafka.consumer.isolation.level"} {
		if _, declared := native.Property(name); declared && asNative.Written(name) == "" {
			s = s.With(name, topologies.Value{Text: asNative.String(name)})
		}
	}
	return s
}
