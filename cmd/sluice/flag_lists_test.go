package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluicehq/sluice/cmd/sluice/internal/help"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkatools"
)

// describesList matches the help of a flag that takes several values, or pairs.
var describesList = regexp.MustCompile(`\S[,;]\S|\w=\w|\[,|commas|separated|repeat|URLs|addresses|servers`)

func TestNoRepeatedFlagDropsAListSilently(t *testing.T) {
	single := []string{"cluster-direct", "rate"} // their help only looks like that of a list
	root := newRoot()
	var notes strings.Builder
	root.SetErr(&notes)
	var visit func(*cobra.Command)
	visit = func(c *cobra.Command) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			_, isSlice := f.Value.(pflag.SliceValue)
			switch {
			case f.Name == "broker-configs": // see TestRepeatedBrokerConfigsAreMerged
			case f.Value.Type() == "func" || f.NoOptDefVal != "": // a function sees every value
			case slices.Contains(single, f.Name) || !isSlice && !describesList.MatchString(help.Meaning(f)):
			default:
				notes.Reset()
				path := strings.Fields(c.CommandPath())[1:]
				args, err := kafkatools.Rewrite(root, append(path, "--"+f.Name+"=User:a=1", "--"+f.Name+"=User:b=2"), &notes)
				if err == nil {
					err = c.ParseFlags(args[len(path):])
				}
				kept := strings.Contains(f.Value.String(), "a=1") && strings.Contains(f.Value.String(), "b=2")
				if err != nil || !kept && !strings.Contains(notes.String(), "only the last --"+f.Name) {
					t.Errorf("%s with --%s twice: got %q, %v and no warning; add it to flags.go", c.CommandPath(), f.Name, f.Value, err)
				}
			}
		})
		for _, sub := range c.Commands() {
			visit(sub)
		}
	}
	visit(root)
}

func TestARepeatedFlagAddsToItsList(t *testing.T) {
	serve, _, err := newRoot().Find([]string{"serve"})
	if err == nil {
		err = serve.ParseFlags(strings.Fields("--super-users User:a --super-users= --super-users User:b;User:c --http-hosts a --http-hosts b"))
	}
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"super-users": "User:a;User:b;User:c", "http-hosts": "a,b"} {
		if got := serve.Flag(name).Value.String(); got != want {
			t.Errorf("--%s is %q, want %q", name, got, want)
		}
	}
}
