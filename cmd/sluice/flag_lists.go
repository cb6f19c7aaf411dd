package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkatools"
)

// listSeparators names the string flags that take a list, to which a repeated flag adds.
var listSeparators = map[string]string{
	"http-admins": ";", "http-readers": ";", "super-users": ";",
	"http-hosts": ",", "sasl-mechanisms": ",", "selector": ",",
}

// replacedLists names the string flags whose list is one whole, such as the addresses of one cluster.
// Scripts repeat them to override a default, and a union could reach the wrong cluster. So the last
// value applies, with a warning.
var replacedLists = []string{
	"bootstrap", "bootstrap-server", "cluster-previous-routes", "from", "kafka", "kafka-advertise", "nats-url",
	"rollout", "routes", "schema-registry", "server", "where", "zkConnString", "zookeeper",
}

// handleRepeatedLists keeps the flags of c and its subcommands from dropping a list silently.
func handleRepeatedLists(c *cobra.Command) {
	if slices.Contains(kafkatools.Names, c.Name()) {
		return // they warn of every repeated flag
	}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		separator, adds := listSeparators[f.Name]
		if f.Value.Type() != "string" || !adds && !slices.Contains(replacedLists, f.Name) {
			return
		}
		f.Value = &listValue{Value: f.Value, cmd: c, flag: f, separator: separator}
		if adds {
			f.Usage += "; repeatable"
		}
	})
	for _, sub := range c.Commands() {
		handleRepeatedLists(sub)
	}
}

// listValue is the value of a string flag that takes a list.
type listValue struct {
	pflag.Value
	cmd       *cobra.Command
	flag      *pflag.Flag
	separator string // empty for one of replacedLists
}

func (v *listValue) Set(text string) error {
	earlier := v.String()
	switch {
	case !v.flag.Changed || earlier == "" || earlier == text:
	case v.separator == "":
		v.cmd.PrintErrf("warning: only the last --%s applies; put all that you need into one\n", v.flag.Name)
	default:
		text = strings.TrimSuffix(earlier+v.separator+text, v.separator)
	}
	return v.Value.Set(text)
}
