// Package help lays out the help of commands: it wraps the lists of commands and flags, puts flags
// under headings, and names the types of their values.
package help

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluicehq/sluice/internal/text/terminal"
)

// Install gives root and all commands below it this layout. The keys of groups are command
// paths, such as "sluice serve"; other commands have one list of flags.
func Install(root *cobra.Command, groups map[string][]Group) {
	root.SetUsageFunc(func(c *cobra.Command) error {
		_, err := io.WriteString(c.OutOrStderr(), usage(c, groups[c.CommandPath()]))
		return err
	})
}

// usage has the sections of cobra's own layout, in the same order.
func usage(c *cobra.Command, groups []Group) string {
	text := "Usage:\n"
	if c.Runnable() {
		text += entry("  ", c.UseLine())
	}
	if c.HasAvailableSubCommands() {
		text += entry("  ", c.CommandPath()+" [command]")
	}
	if len(c.Aliases) > 0 {
		text += section("Aliases", entry("  ", c.NameAndAliases()))
	}
	if c.HasExample() {
		text += section("Examples", c.Example+"\n")
	}
	for _, g := range c.Groups() {
		text += commandSection(c, g)
	}
	text += commandSection(c, &cobra.Group{})
	text += flagSections(c.Flags(), groups)
	if c.HasAvailableSubCommands() {
		text += fmt.Sprintf("\nUse \"%s [command] --help\" for more information about a command.\n", c.CommandPath())
	}
	return text
}

func commandSection(parent *cobra.Command, g *cobra.Group) string {
	var members []*cobra.Command
	nameWidth := 0
	for _, c := range parent.Commands() {
		if c.GroupID == g.ID && c.IsAvailableCommand() {
			members = append(members, c)
			nameWidth = max(nameWidth, len(c.Name()))
		}
	}
	list := ""
	for _, c := range members {
		list += entry(fmt.Sprintf("  %-*s  ", nameWidth, c.Name()), c.Short)
	}
	return section(cmp.Or(strings.TrimSuffix(g.Title, ":"), "Available Commands"), list)
}

func section(title, body string) string {
	if body == "" {
		return ""
	}
	return "\n" + title + ":\n" + body
}

func entry(prefix, text string) string {
	return strings.Join(terminal.Wrap(prefix, text, terminal.StandardWidth), "\n") + "\n"
}

// Group is a heading with the flags that are listed under it. A flag is listed only in the first
// group that names it. Commands can share a group: a flag that a command lacks is skipped.
type Group struct {
	Title string
	Flags string // names, separated by spaces
}

const typeAnnotation = "sluice_type"

// SetType names the type of a string flag that is parsed later, such as "size" or "duration".
// It does not change which values the flag accepts.
func SetType(flags *pflag.FlagSet, name, valueType string) {
	if err := flags.SetAnnotation(name, typeAnnotation, []string{valueType}); err != nil {
		panic(err) // the flag is not declared
	}
}

// Type returns the type of f's value as users read it, or "" for a switch.
func Type(f *pflag.Flag) string {
	if set := f.Annotations[typeAnnotation]; set != nil {
		return set[0]
	}
	switch name, _ := pflag.UnquoteUsage(f); name {
	case "int16", "int32", "uint":
		return "int"
	case "stringArray":
		return "string"
	default:
		return name
	}
}

// Default returns f's default, or "" if that is the zero value.
func Default(f *pflag.Flag) string {
	if slices.Contains([]string{"false", "0", "0s", "[]"}, f.DefValue) {
		return ""
	}
	return f.DefValue
}

// Meaning returns f's description, which says whether the flag can be repeated.
func Meaning(f *pflag.Flag) string {
	_, text := pflag.UnquoteUsage(f)
	if f.Value.Type() == "stringArray" && !strings.Contains(text, "repeatable") {
		text += "; repeatable"
	}
	return text
}

// nameWidthMax bounds the column of flag names. A longer name gets a line of its own; in pflag's
// layout it would leave all descriptions half a line.
const nameWidthMax = 34

// flagSections lists every flag that is not hidden exactly once.
func flagSections(flags *pflag.FlagSet, groups []Group) (text string) {
	var all []string
	unlisted, nameWidth := map[string]*pflag.Flag{}, 0
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			all, unlisted[f.Name] = append(all, f.Name), f
			nameWidth = max(nameWidth, min(len(synopsis(f)), nameWidthMax))
		}
	})
	list := func(names []string) (entries string) {
		for _, name := range names {
			if f := unlisted[name]; f != nil {
				entries += flagEntry(f, nameWidth)
				delete(unlisted, name)
			}
		}
		return entries
	}
	if len(groups) == 0 {
		return section("Flags", list(all))
	}
	for _, g := range groups {
		text += section(g.Title, list(strings.Fields(g.Flags)))
	}
	return text + section("Other flags", list(all))
}

func synopsis(f *pflag.Flag) string {
	short := ""
	if f.Shorthand != "" {
		short = "-" + f.Shorthand + ","
	}
	name := fmt.Sprintf("  %3s --%s", short, f.Name)
	switch valueType := Type(f); {
	case valueType == "":
		return name
	case f.NoOptDefVal != "":
		return name + "[=" + valueType + "]"
	default:
		return name + " " + valueType
	}
}

func flagEntry(f *pflag.Flag, nameWidth int) string {
	name, text := synopsis(f), Meaning(f)
	if value := Default(f); value != "" {
		text += " (default " + value + ")"
	}
	if len(name) > nameWidth {
		return name + "\n" + entry(strings.Repeat(" ", nameWidth+2), text)
	}
	return entry(fmt.Sprintf("%-*s  ", nameWidth, name), text)
}
