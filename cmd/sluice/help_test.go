package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluicehq/sluice/cmd/sluice/internal/help"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/config"
)

// eachHelp calls check with the help of c and of every command below it.
func eachHelp(c *cobra.Command, check func(c *cobra.Command, text string)) {
	var out strings.Builder
	c.SetOut(&out)
	c.InitDefaultHelpFlag()
	c.HelpFunc()(c, nil)
	check(c, out.String())
	for _, sub := range c.Commands() {
		eachHelp(sub, check)
	}
}

var flagInHelp = regexp.MustCompile(`(?m)^  (?:-\w,|   ) --([\w.-]+)`)

func flagsInHelp(text string) (names []string) {
	for _, match := range flagInHelp.FindAllStringSubmatch(text, -1) {
		names = append(names, match[1])
	}
	return names
}

func TestEveryHelpFits100Columns(t *testing.T) {
	eachHelp(newRoot(), func(c *cobra.Command, text string) {
		for line := range strings.SplitSeq(text, "\n") {
			if n := terminal.Width(line); n > 100 {
				t.Errorf("%s --help has a line of %d columns: %s", c.CommandPath(), n, line)
			}
		}
	})
}

func TestEveryHelpListsEachFlagAndCommandOnce(t *testing.T) {
	eachHelp(newRoot(), func(c *cobra.Command, text string) {
		var want []string
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden {
				want = append(want, f.Name)
			}
		})
		if got := slices.Sorted(slices.Values(flagsInHelp(text))); !slices.Equal(got, want) {
			t.Errorf("%s --help lists %v, want %v", c.CommandPath(), got, want)
		}
		for _, sub := range c.Commands() {
			if n := strings.Count(text, "\n  "+sub.Name()+"  "); n != 1 && !sub.Hidden {
				t.Errorf("%s --help lists %s %d times", c.CommandPath(), sub.Name(), n)
			}
		}
	})
}

func TestHelpGroupsLongListsOfFlags(t *testing.T) {
	eachHelp(newRoot(), func(c *cobra.Command, text string) {
		for section := range strings.SplitSeq(text, "\n\n") {
			title, _, _ := strings.Cut(section, "\n")
			limit := 20
			if title == "Common flags:" {
				limit = 10
			}
			if n := len(flagsInHelp(section)); n > limit {
				t.Errorf("%s --help has %d flags under %q, want at most %d; see flagGroups", c.CommandPath(), n, title, limit)
			}
		}
	})
}

func TestHelpGroupsAndTypesNameExistingFlags(t *testing.T) {
	root := newRoot()
	for path, groups := range flagGroups {
		c, _, err := root.Find(strings.Fields(path)[1:])
		if err != nil {
			t.Fatal(err)
		}
		for _, g := range groups {
			mayLack := path != "sluice serve" && slices.Contains(nodeFlagGroups, g)
			for name := range strings.FieldsSeq(g.Flags) {
				if c.Flags().Lookup(name) == nil && !mayLack {
					t.Errorf("%s has no flag --%s for the group %q", path, name, g.Title)
				}
			}
		}
	}
	for valueType, names := range settingsByType {
		for _, name := range names {
			if !slices.Contains(config.Names(), name) {
				t.Errorf("%s has the type %s, but is no setting", name, valueType)
			}
		}
	}
}

func TestHelpCallsNoNumberAString(t *testing.T) {
	quantity := regexp.MustCompile(`^\d+[a-zA-Z]*$`)
	eachHelp(newRoot(), func(c *cobra.Command, _ string) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if help.Type(f) == "string" && (quantity.MatchString(f.DefValue) || strings.HasPrefix(f.Usage, "how ")) {
				t.Errorf("%s --%s is shown as a string; see help.SetType and settingsByType", c.CommandPath(), f.Name)
			}
		})
	})
}
