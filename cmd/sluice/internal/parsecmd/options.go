package parsecmd

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/explain"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// prefix is that of the interceptor which the flags describe.
const prefix = "interceptors.parse."

// flagProperties are the flags that stand for a property of a taildir source.
var flagProperties = []struct{ flag, property, usage string }{
	{"format", prefix + "format", "kind of line: nginx, apache, nginx-error, apache-error, spring, logfmt, json, csv, regex or grok"},
	{"pattern", prefix + "pattern", "log_format, LogFormat, regular expression or grok pattern"},
	{"time-zone", prefix + "timeZone", "zone of times without an offset (default: the local one)"},
	{"multiline", kinds.MultilinePreset, "join the stack traces of java, python or go"},
	{"charset", "inputCharset", "character set of the sample (default: UTF-8)"},
}

// options choose the source whose interceptors are tried.
type options struct {
	set, files, sys []string
	name            string
	// properties are those of the source that the flags describe.
	properties map[string]string
}

func (o *options) declare(cmd *cobra.Command) {
	flags := cmd.Flags()
	for _, p := range flagProperties {
		flags.String(p.flag, "", p.usage)
	}
	flags.StringArrayVar(&o.set, "set", nil, "any property of the interceptor, as `NAME=VALUE`; repeatable")
	flags.StringArrayVarP(&o.files, "file", "f", nil, "take the interceptors of a source in this `configuration`; repeatable")
	flags.StringVar(&o.name, "source", "", "that source, as `[AGENT.]NAME`, if several have interceptors")
	cli.WithProperties(cmd, &o.sys)
}

// check reads the flags.
func (o *options) check(cmd *cobra.Command) error {
	o.properties = map[string]string{}
	for _, p := range flagProperties {
		if flag := cmd.Flags().Lookup(p.flag); flag.Changed {
			o.properties[p.property] = flag.Value.String()
		}
	}
	kind, _ := kinds.Lookup(kinds.Interceptor, "parse")
	for _, pair := range o.set {
		name, value, ok := strings.Cut(pair, "=")
		if _, known := kind.Property(name); !ok || !known || name == "type" {
			var names []string
			for _, p := range kind.Properties[1:] {
				names = append(names, p.Name)
			}
			return fmt.Errorf("--set %s: want NAME=VALUE with one of %s", pair, strings.Join(names, ", "))
		}
		o.properties[prefix+name] = value
	}
	switch {
	case len(o.files) > 0 && len(o.properties) > 0:
		return errors.New("with -f the configuration describes the interceptors; leave out the flags that do")
	case len(o.files) == 0 && o.name != "":
		return errors.New("--source needs the configuration: add -f FILE")
	case len(o.files) == 0 && o.properties[prefix+"format"] == "":
		return errors.New("name the kind of line with --format, or a configuration with -f")
	}
	return nil
}

// refuse gives an error in the settings the exit code of where they came from.
func (o *options) refuse(err error) error {
	if len(o.files) > 0 {
		return &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	if failure, ok := errors.AsType[*topologies.Failure](err); ok {
		err = fmt.Errorf("%s: %s", strings.TrimPrefix(failure.Property, prefix), failure.Why)
	}
	return &cli.UsageError{Err: err}
}

func (o *options) source(cmd *cobra.Command) (topologies.Settings, error) {
	if len(o.files) > 0 {
		return o.configured(cmd)
	}
	o.properties["interceptors"], o.properties[prefix+"type"] = "parse", "parse"
	return topologies.SettingsOf(kinds.Source, "taildir", o.properties), nil
}

func (o *options) configured(cmd *cobra.Command) (none topologies.Settings, _ error) {
	sys, err := cli.ParseProperties(o.sys)
	if err != nil {
		return none, err
	}
	t, err := explain.ReadTopology(cmd, sys, o.files...)
	if err != nil {
		return none, err
	}
	var names []string
	var found []topologies.Component
	for _, agent := range t.Agents {
		for _, c := range agent.Sources {
			if name := agent.Name + "." + c.Name; len(c.Settings.List("interceptors")) > 0 {
				names = append(names, name)
				if o.name == "" || o.name == name || o.name == c.Name {
					found = append(found, c)
				}
			}
		}
	}
	if len(names) == 0 {
		return none, o.refuse(errors.New("no valid source has interceptors; add one, or see sluice validate"))
	}
	if len(found) != 1 {
		return none, &cli.UsageError{Err: fmt.Errorf("choose with --source one of %s", strings.Join(names, ", "))}
	}
	for _, part := range topologies.Parts(found[0].Kind, found[0].Settings.Values()) {
		if _, java := javaclass.Of(part.Kind); java && part.Property.Category == kinds.Interceptor {
			return none, o.refuse(fmt.Errorf("%s is a Java class, which sluice parse does not run; use sluice test", part.Name))
		}
	}
	return found[0].Settings, nil
}
