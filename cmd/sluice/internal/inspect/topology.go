// Package inspect prints what a node runs: topologies, deployment plans and actors.
package inspect

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
)

// description is a topology with the state of its agents.
type description struct {
	deploy.Deployed
	asked       string         // the node that tells this
	AgentStatus []agent.Status `json:"agentStatus"`
	Ledger      agent.Ledger   `json:"ledger"`

	// Failures are those of all nodes and hosts, unless one was asked for.
	Failures        []admin.FailureGroup `json:"failures,omitempty"`
	OmittedFailures int                  `json:"omittedFailures,omitempty"`
}

// PrintTopologies prints the components and the ledger of the named topologies, or of all.
// With everywhere it adds what fails on other nodes and on hosts.
func PrintTopologies(cmd *cobra.Command, c *admin.Client, form string, names []string, everywhere bool) error {
	st, err := c.Status(cmd.Context())
	if err != nil {
		return err
	}
	for _, w := range st.Warnings { // what an edge host refuses is not among its deployments
		if name, ok := strings.CutPrefix(w.Part, "topology/"); ok && (len(names) == 0 || slices.Contains(names, name)) {
			cmd.PrintErrln(terminal.Escape("warning: topology " + name + ": " + w.Reason))
		}
	}
	found := describe(st, names)
	if everywhere && st.Kafka != nil { // an agent without a broker is alone
		addFailures(cmd, c, found, names)
	}
	if len(names) == 1 && len(found) == 0 {
		return NotDeployed(cmd.Context(), c, names[0])
	}
	if form == "json" {
		return cli.WriteJSON(cmd.OutOrStdout(), found)
	}
	if len(found) == 0 {
		cmd.PrintErrln("no topology runs on", terminal.Escape(st.Node))
	}
	for i, d := range found {
		if i > 0 {
			_, _ = fmt.Fprintln(cmd.OutOrStdout())
		}
		text := cli.Buffer{For: cmd.OutOrStdout()} // an edge host may have written any part of it
		if err := writeDescription(&text, d); err != nil {
			return err
		}
		if _, err := io.WriteString(cmd.OutOrStdout(), terminal.EscapeLines(text.String())); err != nil {
			return err
		}
	}
	return nil
}

func describe(st admin.Status, names []string) []description {
	found := []description{}
	for _, d := range st.Deployed {
		if len(names) > 0 && !slices.Contains(names, d.Name) {
			continue
		}
		out := description{Deployed: d, asked: st.Node}
		for _, a := range st.Agents {
			if slices.Contains(d.Agents, a.Name) {
				out.AgentStatus = append(out.AgentStatus, a)
				out.Ledger.Add(a.Ledger)
			}
		}
		found = append(found, out)
	}
	return found
}

// NotDeployed is the error about a name under which nothing runs.
func NotDeployed(ctx context.Context, c *admin.Client, name string) error {
	all, err := c.Topologies(ctx)
	if err != nil {
		return err
	}
	var names []string
	for _, d := range all {
		names = append(names, d.Name)
	}
	return fmt.Errorf("topology %q: %w; deployed: %s", name, admin.ErrNotFound, cli.OrDash(strings.Join(names, ", ")))
}

func writeDescription(w io.Writer, d description) error {
	_, _ = fmt.Fprintf(w, "topology %s, deployed %s ago from %s\n", d.Name, cli.Ago(d.Since), terminal.Escape(cli.OrDash(strings.Join(d.Files, ", "))))
	reloadError := strings.ReplaceAll(terminal.EscapeLines(d.ReloadError), "\n", "\n  ")
	switch {
	case d.Down:
		_, _ = fmt.Fprintf(w, "not running on %s:\n  %s\n", d.asked, reloadError)
	case d.ReloadError != "":
		_, _ = fmt.Fprintf(w, "an update was rejected %s ago; the previous version is still running:\n  %s\n",
			cli.Ago(d.ReloadFailed), reloadError)
	}
	if err := writeFailures(w, d); err != nil {
		return err
	}
	for _, a := range d.AgentStatus {
		_, _ = fmt.Fprintf(w, "\nagent %s %s on %s\n", terminal.Escape(a.Name), a.State, d.asked)
		if err := writeComponents(w, a); err != nil {
			return err
		}
		if err := writeTables(w, a); err != nil {
			return err
		}
		_, _ = fmt.Fprintln(w)
		if err := writeLedger(w, a); err != nil {
			return err
		}
	}
	for _, a := range d.Agents {
		if selector, edge := d.Selectors[a]; edge {
			_, _ = fmt.Fprintf(w, "\nagent %s is on edge hosts (%s): see sluice fleet list --topology %s, and use --node HOST\n", a, cmp.Or(selector, "all"), d.Name)
		}
		for _, h := range d.Nodes[a] {
			switch {
			case h.Waits != 0:
				_, _ = fmt.Fprintf(w, "\nagent %s starts on %s (%s) once node %d has stopped it\n", a, h.Name, h.State, brokerid.Of(h.Waits))
			case h.Name != d.asked:
				_, _ = fmt.Fprintf(w, "\nagent %s is on %s (%s): use --node %[2]s to see its components\n", a, h.Name, h.State)
			}
		}
	}
	return nil
}

func writeComponents(w io.Writer, a agent.Status) error {
	var rows [][]string
	row := func(category string, p agent.Part, detail string) {
		why := p.Reason
		if why == "" && p.Restarts > 0 {
			why = "last failure: " + p.Failure
		}
		rows = append(rows, []string{category, p.Name, p.Kind, string(p.State), fmt.Sprint(p.Restarts), detail, why})
	}
	for _, s := range a.Sources {
		detail := fmt.Sprintf("received %d -> %s", s.Counts.EventReceived, strings.Join(s.Channels, ","))
		if s.Files != nil {
			detail += ", " + unreadIn(s.Files.Count, s.Files.UnreadBytes)
		}
		row("source", s.Part, detail)
	}
	for _, c := range a.Channels {
		bound := "(unbounded)"
		if c.Capacity > 0 {
			bound = fmt.Sprintf("of %d", c.Capacity)
		}
		row("channel", c.Part, fmt.Sprintf("%d %s, oldest %d ms", c.Size, bound, c.OldestMs))
	}
	for _, k := range a.Sinks {
		row("sink", k.Part, fmt.Sprintf("%s -> delivered %d", k.Channel, k.Counts.EventDrainSuccess))
	}
	return cli.Table(w, "COMPONENT NAME KIND STATE RESTARTS EVENTS REASON", rows)
}

// writeTables lists the tables of the agent's iceberg sinks, if it has any.
func writeTables(w io.Writer, a agent.Status) error {
	var rows [][]string
	for _, k := range a.Sinks {
		for _, t := range k.Tables {
			rows = append(rows, []string{t.Table, k.Name, fmt.Sprint(t.Commits), cli.Ago(t.LastCommit), cli.Ago(t.Oldest), cmp.Or(t.Cause, t.Progress, t.Warning)})
		}
	}
	if len(rows) == 0 {
		return nil
	}
	_, _ = fmt.Fprintln(w)
	return cli.Table(w, "TABLE SINK COMMITS LAST-COMMIT OLDEST-UNCOMMITTED REASON", rows)
}

func writeLedger(w io.Writer, a agent.Status) error {
	var rows [][]string
	row := func(name string, l agent.Ledger) {
		rows = append(rows, []string{name, fmt.Sprint(l.Received), fmt.Sprint(l.Copied), fmt.Sprint(l.Carried), fmt.Sprint(l.Delivered),
			fmt.Sprint(l.Held), fmt.Sprint(l.Dropped), fmt.Sprint(l.DeadLettered), fmt.Sprint(l.Unaccounted)})
	}
	for _, s := range a.Sources {
		row("source/"+s.Name, s.Ledger)
	}
	for _, c := range a.Channels {
		row("channel/"+c.Name, c.Ledger)
	}
	for _, k := range a.Sinks {
		row("sink/"+k.Name, k.Ledger)
	}
	row("agent", a.Ledger)
	return cli.Table(w, "LEDGER RECEIVED COPIED CARRIED DELIVERED HELD DROPPED DEAD UNACCOUNTED", rows)
}

// PrintHistory prints the stored versions of a topology.
func PrintHistory(cmd *cobra.Command, c *admin.Client, form, name string) error {
	versions, err := c.History(cmd.Context(), name)
	if err != nil {
		return err
	}
	var rows [][]string
	const columns = "VERSION WHAT SINCE NODE AGENTS"
	head := columns
	for _, v := range versions {
		what := "deployed"
		if v.Gone {
			what = "undeployed"
		}
		if v.Back > 0 {
			what = "rolled back to " + strconv.Itoa(v.Back)
		}
		rows = append(rows, []string{strconv.Itoa(v.Version), what, cli.Ago(v.At), cli.OrDash(v.By), cli.OrDash(strings.Join(v.Agents, ","))})
		if v.Author != "" {
			head, rows[len(rows)-1] = columns+" AUTHOR", append(rows[len(rows)-1], v.Author)
		}
	}
	return cli.TableOrJSON(cmd.OutOrStdout(), form, versions, head, rows)
}
