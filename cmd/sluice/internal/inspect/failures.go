package inspect

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

// addFailures gives each description what fails on any node or host, and warns of failing
// topologies that the asked node does not know. The descriptions are useful anyway, so
// it only warns of an error.
func addFailures(cmd *cobra.Command, c *admin.Client, found []description, names []string) {
	var name string
	if len(names) == 1 {
		name = names[0]
	}
	all, err := c.TopologyFailures(cmd.Context(), name)
	if err != nil {
		cmd.PrintErrln("warning: failures on other nodes and hosts are left out:", terminal.Escape(err.Error()))
	}
	for _, t := range all {
		if at := slices.IndexFunc(found, func(d description) bool { return d.Name == t.Topology }); at >= 0 {
			found[at].Failures, found[at].OmittedFailures = t.Failures, t.Omitted
			continue
		}
		worst := t.Failures[0]
		cmd.PrintErrln(terminal.Escape(fmt.Sprintf("warning: topology %s on %s: %s: %s", t.Topology, placesOf(worst), worst.Path, worst.Reason)))
	}
}

func writeFailures(w io.Writer, d description) error {
	if len(d.Failures) == 0 {
		return nil
	}
	var rows [][]string
	for _, f := range d.Failures {
		rows = append(rows, []string{string(f.Health), f.Path, placesOf(f), f.Reason})
	}
	_, _ = fmt.Fprintln(w)
	if err := cli.Table(w, "PROBLEM PATH ON REASON", rows); err != nil {
		return err
	}
	if d.OmittedFailures > 0 {
		_, _ = fmt.Fprintf(w, "and %s; see sluice fleet list, or use --node\n", plural.Count(d.OmittedFailures, "more reason"))
	}
	return nil
}

// placesOf is "web-1,web-2,web-3 and 40 more".
func placesOf(f admin.FailureGroup) string {
	const most = 3
	named := f.On[:min(len(f.On), most)]
	text := strings.Join(named, ",")
	if more := f.Count - len(named); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
