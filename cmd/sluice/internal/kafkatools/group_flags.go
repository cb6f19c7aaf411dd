package kafkatools

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// optionalFlags are flags whose value may be left out. Kafka's tools take one that
// follows after a blank all the same, where pflag sees an argument of the command.
type optionalFlags struct {
	set   *pflag.FlagSet
	after map[int]*optionalValue // whose value the argument of that number is
}

type optionalValue struct {
	text string // empty if it was left out
	in   *optionalFlags
}

func (o *optionalFlags) add(name, usage string) *optionalValue {
	v := &optionalValue{in: o}
	o.set.Var(v, name, usage)
	o.set.Lookup(name).NoOptDefVal = "all"
	return v
}

func (v *optionalValue) String() string { return v.text }
func (v *optionalValue) Type() string   { return "string" }

func (v *optionalValue) Set(text string) error {
	if v.text = text; text == "all" {
		v.text = ""
		v.in.after[v.in.set.NArg()] = v
	}
	return nil
}

// args gives the command's arguments to the flags before them.
func (o *optionalFlags) args(cmd *cobra.Command, args []string) error {
	for i, text := range args {
		v := o.after[i]
		if v == nil {
			return cobra.NoArgs(cmd, args[i:])
		}
		v.text = text
	}
	return nil
}
