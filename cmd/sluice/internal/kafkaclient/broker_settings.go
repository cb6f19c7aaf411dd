package kafkaclient

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/fetchguard"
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
func (f *BrokerFlags) overridden(settings []clientprops.Setting) (warnings []string) {
	last := map[string]string{}
	for _, s := range settings {
		last[s.Name] = strings.TrimSpace(s.Value)
	}
	for _, o := range f.overrides {
		if value, given := last[o.Name]; given && value != o.Value {
			warnings = append(warnings, fmt.Sprintf("--%s overrides %s=%s", o.flag, o.Name, value))
		}
	}
	return warnings
}

// adminSettings leaves out what only producers or consumers read: one file often serves
// all three, and those settings cannot change what an administrative tool does.
func adminSettings(settings []clientprops.Setting) (kept []clientprops.Setting, warnings []string) {
	producer, consumer := clientprops.Names(clientprops.Producer), clientprops.Names(clientprops.Consumer)
	for _, s := range settings {
		switch {
		case s.Name == "retries":
			warnings = append(warnings, "retries is accepted but has no effect: default.api.timeout.ms bounds the attempts")
		case s.Name == "default.api.timeout.ms", slices.Contains(producer, s.Name) == slices.Contains(consumer, s.Name):
			kept = append(kept, s)
		}
	}
	return kept, warnings
}

// warnings are those about c's settings. Kafka's tools name every one that has no effect.
func (f *BrokerFlags) warnings(c *clientprops.Client) []string {
	switch {
	case !f.Waits && f.asking:
		return nil
	case !f.Waits:
		return c.Remarks
	}
	warnings := slices.Clone(c.Remarks)
	for _, name := range slices.Sorted(maps.Keys(c.QuietRemarks)) {
		// The formats of stores and the version of TLS are detected, which serves the same end.
		if applied := strings.HasPrefix(name, "ssl.") || f.asking && name == "default.api.timeout.ms"; !applied {
			warnings = append(warnings, c.QuietRemarks[name])
		}
	}
	return warnings
}

// SkipBrokenBatches has the clients made of c pass over broken batches, with a
// warning on stderr.
func SkipBrokenBatches(cmd *cobra.Command, c *clientprops.Client) (err error) {
	guard := fetchguard.New(func(s fetchguard.Skipped) { _, _ = fmt.Fprintln(cmd.ErrOrStderr(), "warning:", s) })
	if c.Options, err = guard.Options(c.Options); err != nil {
		return &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	return nil
}
