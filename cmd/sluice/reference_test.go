package main

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluicehq/sluice/cmd/sluice/internal/help"
)

func TestTheCommandReferenceIsUpToDate(t *testing.T) {
	const path = "../../docs/reference/commands.md"
	t.Setenv("SLUICE_SERVER", "") // these two change the defaults of flags
	t.Setenv("SLUICE_BOOTSTRAP_SERVER", "")
	preface, err := os.ReadFile("testdata/commands_preface.md")
	if err != nil {
		t.Fatal(err)
	}
	want := string(preface) + commandReference(newRoot())
	if os.Getenv("SLUICE_ACCEPT") != "" {
		writeFile(t, path, want)
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s does not match the commands' help (read error: %v); run SLUICE_ACCEPT=1 go test ./cmd/sluice -run Reference", path, err)
	}
}

// commonFrom is the number of commands from which a flag is described only once.
const commonFrom = 4

const flagTableHead = "\n| flag | default | meaning |\n|---|---|---|\n"

// commandReference renders an index, the common flags, and every command by its group.
func commandReference(root *cobra.Command) string {
	var index, pages strings.Builder
	common := commonFlags(root)
	index.WriteString("\n| group | commands |\n|---|---|\n")
	for _, g := range root.Groups() {
		pages.WriteString("\n## " + g.ID + "\n")
		var links []string
		for _, top := range root.Commands() {
			if top.GroupID != g.ID {
				continue
			}
			for _, c := range leafCommands(top) {
				links = append(links, fmt.Sprintf("[%s](#%s)", strings.TrimPrefix(c.CommandPath(), "sluice "), strings.ReplaceAll(c.CommandPath(), " ", "-")))
				pages.WriteString(commandSection(c, common))
			}
		}
		index.WriteString("| " + g.ID + " | " + strings.Join(links, ", ") + " |\n")
	}
	return index.String() + "\n## Common flags\n" + flagTableHead + strings.Join(common, "") + pages.String()
}

func leafCommands(c *cobra.Command) (leaves []*cobra.Command) {
	if !c.HasSubCommands() {
		return []*cobra.Command{c}
	}
	for _, sub := range c.Commands() {
		leaves = append(leaves, leafCommands(sub)...)
	}
	return leaves
}

// commonFlags returns the table rows of the flags that many commands share.
func commonFlags(root *cobra.Command) []string {
	uses := map[string]int{}
	for _, c := range leafCommands(root) {
		c.Flags().VisitAll(func(f *pflag.Flag) { uses[flagRow(f)]++ })
	}
	maps.DeleteFunc(uses, func(_ string, n int) bool { return n < commonFrom })
	return slices.Sorted(maps.Keys(uses))
}

func commandSection(c *cobra.Command, common []string) string {
	var shared []string
	rows := ""
	c.Flags().VisitAll(func(f *pflag.Flag) {
		switch {
		case f.Hidden:
		case slices.Contains(common, flagRow(f)):
			shared = append(shared, "`--"+f.Name+"`")
		default:
			rows += flagRow(f)
		}
	})
	text := "\n### " + c.CommandPath() + "\n\n" + escapeMarkdown(c.Short) + ".\n"
	if len(c.Aliases) > 0 {
		text += "Alias: `" + strings.Join(c.Aliases, "`, `") + "`.\n"
	}
	text += "\n```text\n" + c.UseLine() + "\n"
	if c.Long != "" {
		text += "\n" + c.Long + "\n"
	}
	text += "\nExamples:\n" + c.Example + "\n```\n"
	if rows != "" {
		text += flagTableHead + rows
	}
	if len(shared) > 0 {
		text += "\nCommon flags: " + strings.Join(shared, ", ") + ".\n"
	}
	return text
}

func flagRow(f *pflag.Flag) string {
	name := strings.TrimSpace("--" + f.Name + " " + help.Type(f))
	if f.Shorthand != "" {
		name += ", -" + f.Shorthand
	}
	initial := ""
	if help.Default(f) != "" {
		initial = "`" + f.DefValue + "`"
	}
	return "| `" + name + "` | " + initial + " | " + escapeMarkdown(help.Meaning(f)) + " |\n"
}

func escapeMarkdown(text string) string {
	return strings.NewReplacer(`\`, `\\`, "|", `\|`, "*", `\*`, "__", `\_\_`, "<", `\<`, "~", `\~`).Replace(text)
}
