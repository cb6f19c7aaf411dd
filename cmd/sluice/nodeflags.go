package main

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/help"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/runtime/config"
)

// nodeFlags are the settings of runtime/config as flags of a command.
type nodeFlags struct {
	cmd      *cobra.Command
	standard map[string]string
	file     string
	// properties are those given with -D.
	properties map[string]string
	// container is config.Input.Container.
	container bool
	// startScript, overrides and earlierConfigs are those of config.Input.
	startScript    bool
	overrides      []string
	earlierConfigs []config.Origin
	// origins are those of the last read.
	origins []config.Origin
}

// settingsByType has the types that help shows. The flags stay strings, so that runtime/config
// parses a value in the same way wherever it was set.
var settingsByType = map[string][]string{
	"int": {"bootstrap-expect", "broker-id", "num-partitions", "default-replication-factor",
		"offsets-topic-num-partitions", "transaction-state-log-num-partitions"},
	"size": {"audit-log-size", "store-value-threshold", "store-min-free", "memory-limit", "memory-budget", "scrub-rate"},
	"duration": {"cluster-lost-after", "group-initial-rebalance-delay", "tier-backup-grace", "tier-interval",
		"tier-scrub-interval", "scrub-interval", "drain"},
}

// withNodeFlags gives cmd a flag for each of the settings named. standard are
// the command's own defaults.
func withNodeFlags(cmd *cobra.Command, standard map[string]string, names ...string) *nodeFlags {
	f := &nodeFlags{cmd: cmd, standard: standard}
	for _, name := range names {
		meaning, usual := config.Meaning(name)
		if v, ok := standard[name]; ok {
			usual = v
		}
		meaning += " (" + config.Variable(name) + ")"
		switch {
		case usual == "true" || usual == "false":
			cmd.Flags().Bool(name, usual == "true", meaning)
		case name == "http-trust-owner":
			cmd.Flags().String(name, usual, meaning)
			cmd.Flags().Lookup(name).NoOptDefVal = "true"
		case name == "disk":
			cmd.Flags().StringArray(name, nil, meaning)
			cmd.Flags().Lookup(name).DefValue = usual
		case name == "broker-configs":
			cmd.Flags().String(name, usual, meaning+"; repeatable")
			flag := cmd.Flags().Lookup(name)
			flag.Value = repeatedConfigs{flag.Value, f}
		default:
			cmd.Flags().String(name, usual, meaning)
		}
		for valueType, settings := range settingsByType {
			if slices.Contains(settings, name) {
				help.SetType(cmd.Flags(), name, valueType)
			}
		}
	}
	cmd.Flags().StringVar(&f.file, "settings", "", "YAML file of settings; its keys are the names of these flags")
	return f
}

func (f *nodeFlags) given(name string) bool {
	_, inEnv := os.LookupEnv(config.Variable(name))
	return f.cmd.Flags().Changed(name) || inEnv
}

func (f *nodeFlags) read() (config.Node, error) {
	in := config.Input{Standard: f.standard, File: f.file, Environ: os.Environ(), Flags: map[string]string{}, Properties: f.properties, Container: f.container}
	in.StartScript, in.Overrides = f.startScript, f.overrides
	in.EarlierBrokerConfigs = f.earlierConfigs
	f.cmd.Flags().Visit(func(l *pflag.Flag) {
		if meaning, _ := config.Meaning(l.Name); meaning != "" {
			in.Flags[l.Name] = l.Value.String()
			if repeated, ok := l.Value.(pflag.SliceValue); ok {
				in.Flags[l.Name] = strings.Join(repeated.GetSlice(), ",")
			}
		}
	})
	if f.cmd.Flags().Lookup("kafka-env") == nil {
		in.Flags["kafka-env"] = "false" // the image sets it for every command, but an agent's KAFKA_* are its clients'
	}
	for _, warning := range config.FileWarnings(f.file) {
		f.cmd.PrintErrln("warning:", warning)
	}
	n, origins, err := config.Read(in)
	f.origins, n.Dir = origins, storedir.Follow(n.Dir)
	if err != nil {
		return n, &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	for _, o := range n.Kafka.Replaced {
		f.cmd.PrintErrf("warning: %s from %s does not apply: a flag or variable replaces all of broker-configs; repeat it there\n", o.Name, o.From)
	}
	return n, nil
}

// repeatedConfigs is --broker-configs. It keeps its earlier values for runtime/config to merge.
type repeatedConfigs struct {
	pflag.Value
	flags *nodeFlags
}

func (v repeatedConfigs) Set(text string) error {
	if v.String() != "" {
		earlier := config.Origin{Name: "broker-configs", Value: v.String(), From: "flag"}
		v.flags.earlierConfigs = append([]config.Origin{earlier}, v.flags.earlierConfigs...)
	}
	return v.Value.Set(text)
}
