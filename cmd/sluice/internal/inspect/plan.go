package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

// ShowOutcome writes the plan as data and the rest as notes.
func ShowOutcome(cmd *cobra.Command, form string, d deploy.Definition, o admin.Outcome) error {
	if form == "json" {
		return cli.WriteJSON(cmd.OutOrStdout(), o)
	}
	if len(o.Faults) > 0 {
		_ = topologies.RenderFaults(cmd.ErrOrStderr(), o.Faults, d.Source)
		_, _ = fmt.Fprintln(cmd.ErrOrStderr())
	}
	if err := writePlan(cmd.OutOrStdout(), d.Name, o.Plan); err != nil || o.Hosts == nil {
		return err
	}
	return writeHosts(cmd.OutOrStdout(), o.Hosts)
}

func writeHosts(w io.Writer, p *admin.HostPlan) error {
	const shown = 20
	text := fmt.Sprintf("hosts: +%d ~%d -%d =%d\n", len(p.Start), len(p.Change), len(p.Stop), p.Unchanged)
	for i, names := range [][]string{p.Start, p.Change, p.Stop} {
		if more := len(names) - shown; more > 0 {
			names = append(names[:shown:shown], fmt.Sprintf("and %d more (-o json has all)", more))
		}
		if len(names) > 0 {
			text += fmt.Sprintf("  %c %s\n", "+~-"[i], terminal.Escape(strings.Join(names, " ")))
		}
	}
	if len(p.Start)+len(p.Change)+p.Unchanged == 0 {
		text += "warning: no host matches; those that join later get the topology\n"
	}
	_, err := io.WriteString(w, text)
	return err
}

// ShowHostProblems writes what would not work on the hosts of a plan.
func ShowHostProblems(w io.Writer, p *admin.HostPlan) {
	for _, problem := range p.Problems {
		severity, hosts := "warning", "host "+problem.Host
		if problem.Error {
			severity = "error"
		}
		if problem.Hosts > 1 {
			hosts += fmt.Sprintf(" and %d more", problem.Hosts-1)
		}
		_, _ = fmt.Fprintln(w, terminal.Escape(severity+": "+hosts+": "+problem.Reason))
	}
}

// ShowPrecheck is ShowHostProblems for sluice plan. It fails if a host would refuse the topology.
func ShowPrecheck(w io.Writer, p *admin.HostPlan) error {
	ShowHostProblems(w, p)
	if all := len(p.Start) + len(p.Change); p.Checked < all {
		_, _ = fmt.Fprintf(w, "note: %d of %s tried to load the topology\n", p.Checked, plural.Count(all, "host"))
	}
	for _, problem := range p.Problems {
		if problem.Error {
			return &cli.ExitError{Code: cli.ExitConfig, Err: errors.New("hosts would refuse this topology")}
		}
	}
	return nil
}

// ShowRollback writes what a rollback of the topology name has changed, and what it has not.
func ShowRollback(cmd *cobra.Command, form, name string, b deploy.RolledBack) error {
	if form != "json" && len(b.Plan.Changes) > 0 {
		if err := writePlan(cmd.OutOrStdout(), name, b.Plan); err != nil {
			return err
		}
	}
	o := cli.Outcomes(cmd, form)
	o.Did(map[string]any{"name": name, "version": b.Version.Version, "plan": b.Plan, "filtered": b.Filtered, "notRestored": append([]string{}, b.NotRestored...)},
		"%s is at version %d", name, b.Version.Version)
	for _, what := range b.NotRestored {
		if form != "json" {
			_, _ = fmt.Fprintln(cmd.OutOrStdout(), "not restored:", terminal.Escape(what))
		}
	}
	return o.End()
}

func writePlan(w io.Writer, name string, p topologies.Plan) error {
	marks := map[topologies.Action]string{topologies.Start: "+", topologies.Stop: "-", topologies.Restart: "~", topologies.Adjust: "~", topologies.Keep: "="}
	var rows [][]string
	var warnings strings.Builder
	for _, c := range p.Changes {
		action := string(c.Action)
		if c.RenamedFrom != "" && c.Action == topologies.Restart {
			action = "rename"
		}
		rows = append(rows, []string{marks[c.Action] + " " + action, c.Part(), c.Why})
		for _, e := range p.Edits {
			if e.Part == c.Part() {
				rows = append(rows, []string{"", "", fmt.Sprintf("  %s: %s -> %s", e.Property, value(e.Old, e.OldIsDefault), value(e.New, e.NewIsDefault))})
			}
		}
		if c.Warning != "" {
			warnings.WriteString(terminal.Escape("warning: "+c.Part()+": "+c.Warning) + "\n")
		}
	}
	if err := cli.Table(w, "ACTION COMPONENT REASON", rows); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "%s%s: %s\n", &warnings, name, p)
	return err
}

func value(text string, isDefault bool) string {
	switch {
	case isDefault && text == "":
		return "(not set)"
	case isDefault:
		return text + " (default)"
	}
	return cmp.Or(text, `""`)
}
