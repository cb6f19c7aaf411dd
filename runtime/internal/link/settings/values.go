package settings

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

const maxLong = "9223372036854775807"

// value is a config as a broker describes it.
type value struct {
	text   string
	source kmsg.ConfigSource
	// hidden says that the config is set, and text is unknown.
	hidden bool
}

// isSet is false for a default, and for a config that the broker does not have.
func (v value) isSet() bool {
	return v.source != kmsg.ConfigSourceDefaultConfig && v.source > kmsg.ConfigSourceUnknown
}

func (v value) String() string {
	switch {
	case v.hidden:
		return "set to a hidden value"
	case v.text == "":
		return "unset"
	}
	return v.text
}

// values are the configs of one topic or broker, by name.
type values map[string]value

func valuesOf(described []kmsg.DescribeConfigsResponseResourceConfig) values {
	all := values{}
	for _, c := range described {
		v := value{text: nullable.OrEmpty(c.Value), source: c.Source}
		v.hidden = c.IsSensitive && v.isSet()
		all[c.Name] = v
	}
	return all
}

// splitTimestampLimit replaces the one limit of Kafka before 4.0 by today's two. From 3.6 on it
// counts only where those are unlimited.
func (all values) splitTimestampLimit(prefix string) {
	old, found := all[prefix+"difference.max.ms"]
	if !found || old.text == "" {
		return
	}
	delete(all, prefix+"difference.max.ms")
	for _, name := range []string{prefix + "before.max.ms", prefix + "after.max.ms"} {
		if v, found := all[name]; !found || v.text == maxLong && old.text != maxLong {
			all[name] = old
		}
	}
}
