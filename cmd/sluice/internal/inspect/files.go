package inspect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// sourceFiles are the files of one source.
type sourceFiles struct {
	Topology string `json:"topology"`
	Agent    string `json:"agent"`
	Source   string `json:"source"`
	admin.SourceFiles
}

// PrintFiles prints at most limit files for each source of the named topologies, or of all.
func PrintFiles(cmd *cobra.Command, c *admin.Client, form string, names []string, limit int) error {
	st, err := c.Status(cmd.Context())
	if err != nil {
		return err
	}
	found := describe(st, names)
	if len(names) == 1 && len(found) == 0 {
		return NotDeployed(cmd.Context(), c, names[0])
	}
	all := []sourceFiles{}
	for _, d := range found {
		for _, a := range d.AgentStatus {
			listed, err := filesOf(cmd, c, a, limit)
			if err != nil {
				return err
			}
			all = append(all, listed...)
		}
		if slices.ContainsFunc(d.Agents, d.runsElsewhere) {
			cmd.PrintErrln(terminal.Escape("topology " + d.Name + " has agents on other nodes or hosts; use --node for their files"))
		}
	}
	if form == "json" {
		return cli.WriteJSON(cmd.OutOrStdout(), all)
	}
	if len(all) == 0 {
		cmd.PrintErrln("no running source lists files on", terminal.Escape(st.Node))
		return nil
	}
	return writeFiles(cmd, all)
}

func (d description) runsElsewhere(name string) bool {
	here := slices.ContainsFunc(d.AgentStatus, func(a agent.Status) bool { return a.Name == name })
	return !here || len(d.Nodes[name]) > 1
}

func filesOf(cmd *cobra.Command, c *admin.Client, a agent.Status, limit int) (all []sourceFiles, err error) {
	for _, s := range a.Sources {
		if s.Files == nil {
			if kind, _ := kinds.Lookup(kinds.Source, s.Kind); kind.Has(kinds.ListsFiles) {
				why := cmp.Or(s.Reason, "it is not running")
				cmd.PrintErrln(terminal.Escape(fmt.Sprintf("warning: source %s/%s lists no files: %s", a.Name, s.Name, why)))
			}
			continue
		}
		files, err := c.SourceFiles(cmd.Context(), "agent/"+a.Name+"/source/"+s.Name, limit)
		if err != nil {
			return nil, err
		}
		all = append(all, sourceFiles{a.Topology, a.Name, s.Name, files})
	}
	return all, nil
}

func writeFiles(cmd *cobra.Command, all []sourceFiles) error {
	var rows [][]string
	totals := "\n"
	for _, s := range all {
		name := s.Agent + "/" + s.Source
		for _, f := range s.Files {
			rows = append(rows, []string{name, f.Path, fmt.Sprint(f.SizeBytes), fmt.Sprint(f.UnreadBytes), cli.Ago(f.Modified), f.Note})
		}
		totals += terminal.Escape(name) + ": " + unreadIn(s.Count, s.UnreadBytes)
		if len(s.Files) < s.Count {
			totals += fmt.Sprintf("; --limit shows %d of them", len(s.Files))
		}
		if len(s.EmptyGroups) > 0 {
			totals += "; file groups that match no file: " + terminal.Escape(strings.Join(s.EmptyGroups, ", "))
		}
		totals += "\n"
	}
	if err := cli.Table(cmd.OutOrStdout(), "SOURCE FILE BYTES UNREAD MODIFIED NOTE", rows); err != nil {
		return err
	}
	_, err := fmt.Fprint(cmd.OutOrStdout(), totals)
	return err
}

// unreadIn is "120 bytes unread in 2 files".
func unreadIn(files int, bytes int64) string {
	return plural.Count(bytes, "byte") + " unread in " + plural.Count(files, "file")
}
