package inspect

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
)

// ShowOutcome writes the plan as data and what there is to say as remarks.
func ShowOutcome(cmd *cobra.Command, form string, d admin.Definition, o admin.Outcome) error {
	if form == "json" {
		return cli.WriteJSON(cmd.OutOrStdout(), o)
	}
	if len(o.Faults) > 0 {
		_ = topologies.RenderFaults(cmd.ErrOrStderr(), o.Faults, d.Source)
		_, _ = fmt.Fprintln(cmd.ErrOrStderr())
	}
	return writePlan(cmd.OutOrStdout(), d.Name, o.Plan)
}

func writePlan(w io.Writer, name string, p topologies.Plan) error {
	marks := map[topologies.Action]string{topologies.Start: "+", topologies.Stop: "-", topologies.Restart: "~", topologies.Adjust: "~", topologies.Keep: "="}
	var rows [][]string
	for _, c := range p.Changes {
		rows = append(rows, []string{marks[c.Action] + " " + string(c.Action), c.Part(), c.Why})
	}
	if err := cli.Table(w, "ACTION COMPONENT REASON", rows); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "%s: %s\n", name, p)
	return err
}
