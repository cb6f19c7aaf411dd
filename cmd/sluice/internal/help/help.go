// Package help lays out the help of commands: it wraps the lists of commands and flags, puts flags
// under headings, and names the types of their values.
package help

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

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
