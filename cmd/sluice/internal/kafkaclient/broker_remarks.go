package kafkaclient

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies/clientprops"
)

// flagSetting is a client property that a flag of one of Kafka's tools stands for.
type flagSetting struct {
	flag string
	clientprops.Setting
}

// Override sets a property for a flag that was given. As in Kafka, that wins over
// files and single properties.
func (f *BrokerFlags) Override(flag, property, value string) {
	f.overrides = append(f.overrides, flagSetting{flag, clientprops.Setting{Name: property, Value: value}})
}

// overridden describes the settings of the user that lose to a flag.
func (f *BrokerFlags) overridden(settings []clientprops.Setting) (remarks []string) {
	last := map[string]string{}
	for _, s := range settings {
		last[s.Name] = strings.TrimSpace(s.Value)
	}
	for _, o := range f.overrides {
		if value, given := last[o.Name]; given && value != o.Value {
			remarks = append(remarks, fmt.Sprintf("--%s overrides %s=%s", o.flag, o.Name, value))
		}
	}
	return remarks
}

// adminSettings leaves out what only producers or consumers read: one file often serves
// all three, and those settings cannot change what an administrative tool does.
func adminSettings(settings []clientprops.Setting) (kept []clientprops.Setting, remarks []string) {
	producer, consumer := clientprops.Names(clientprops.Producer), clientprops.Names(clientprops.Consumer)
	for _, s := range settings {
		switch {
		case s.Name == "retries":
			remarks = append(remarks, "retries is accepted but has no effect: default.api.timeout.ms bounds the attempts")
		case s.Name == "default.api.timeout.ms", slices.Contains(producer, s.Name) == slices.Contains(consumer, s.Name):
			kept = append(kept, s)
		}
	}
	return kept, remarks
}

// remarks are the warnings about c's settings. Kafka's tools name every one that has no effect.
func (f *BrokerFlags) remarks(c *clientprops.Client) []string {
	switch {
	case !f.Waits && f.asking:
		return nil
	case !f.Waits:
		return c.Remarks
	}
	remarks := slices.Clone(c.Remarks)
	for _, name := range slices.Sorted(maps.Keys(c.QuietRemarks)) {
		// The formats of stores and the version of TLS are detected, which serves the same end.
		if applied := strings.HasPrefix(name, "ssl.") || f.asking && name == "default.api.timeout.ms"; !applied {
			remarks = append(remarks, c.QuietRemarks[name])
		}
	}
	return remarks
}
