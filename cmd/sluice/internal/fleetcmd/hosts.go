// Package fleetcmd is sluice fleet, and the progress that sluice deploy shows for edge hosts.
package fleetcmd

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
)

// Command is sluice fleet.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "fleet", Short: "List and remove edge hosts, and manage their join tokens",
		Long:    `An edge host runs sluice agent --join. It gets the topologies whose placement matches its labels.`,
		Example: "  sluice fleet token create --label role=web\n  sluice fleet list",
	}
	cmd.AddCommand(newList(), newDescribe(), newRemove(), newToken())
	return cmd
}

// session is one run of a subcommand.
type session struct {
	*cobra.Command
	client *admin.Client
	form   string
}

func withSession(cmd *cobra.Command, run func(s session, args []string) error) *cobra.Command {
	form, connect := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	cmd.RunE = nodeflags.Connected(connect, func(client *admin.Client, args []string) error {
		return run(session{cmd, client, *form}, args)
	})
	return cmd
}

func (s session) host(name string) (admin.FleetHost, error) {
	f, err := s.client.Fleet(s.Context(), admin.FleetQuery{Name: name})
	if err != nil || name == "" || len(f.Hosts) == 0 {
		return admin.FleetHost{}, cmp.Or(err, fmt.Errorf("host %q: %w; see sluice fleet list", name, admin.ErrNotFound))
	}
	return f.Hosts[0], nil
}

func newList() *cobra.Command {
	var q admin.FleetQuery
	var sort string
	cmd := withSession(&cobra.Command{
		Use: "list", Short: "List the hosts, failing ones first, with their ledger and rollouts", Args: cobra.NoArgs,
		Example: "  sluice fleet list --sort unread\n  sluice fleet list -l role=web,dc=ams -o json",
	}, func(s session, _ []string) error {
		columns, err := newStatColumns(sort)
		if err != nil {
			return &cli.UsageError{Err: err}
		}
		f, err := s.client.Fleet(s.Context(), q)
		if err != nil {
			return err
		}
		columns.sort(f.Hosts)
		for _, node := range f.Unreachable {
			s.PrintErrf("warning: node %s does not answer, so its hosts show as disconnected\n", node)
		}
		var rows [][]string
		for _, h := range f.Hosts {
			row := []string{h.Name, h.State, cli.OrDash(topologies.FormatLabels(h.Labels)), cli.OrDash(h.Version), revisions(h), cli.Ago(h.LastSeen),
				hostRate(h, h.InRate), hostRate(h, h.OutRate)}
			rows = append(rows, slices.Concat(row, columns.cells(&h), []string{h.Reason}))
		}
		if err := cli.TableOrJSON(s.OutOrStdout(), s.form, f, "HOST STATE LABELS VERSION TOPOLOGIES SEEN IN/S OUT/S "+columns.titles()+" PROBLEM", rows); err != nil || s.form == "json" {
			return err
		}
		t := f.Totals
		text := fmt.Sprintf("\n%s: %d connected, %d failing, %d silent", plural.Count(t.Hosts, "host"), t.Connected, t.Failing, t.Silent)
		if t.Stopped+t.Left > 0 {
			text += fmt.Sprintf(", %d stopped, %d left", t.Stopped, t.Left)
		}
		text += "\n"
		for _, row := range ledger(f.Ledger, f.Topics) {
			text += row[0] + ": " + row[1] + "\n"
		}
		if away := t.Hosts - t.Connected - t.Stopped - t.Left; away > 0 {
			text += fmt.Sprintf("of %s not connected, the ledger has only the last report, if any\n", plural.Count(away, "host"))
		}
		text += describeRemoved(f)
		for _, h := range f.Refused {
			text += fmt.Sprintf("host %s at %s is refused: %s\n", h.Name, h.Address, h.Reason)
		}
		for _, r := range f.Rollouts {
			if r.State != done || r.Reason != "" {
				text += describeRollout(r) + "\n"
			}
		}
		_, err = io.WriteString(s.OutOrStdout(), terminal.EscapeLines(text))
		return err
	})
	cmd.Flags().StringVarP(&q.Selector, "selector", "l", "", "only hosts whose labels match: role=web,dc!=ams")
	cmd.Flags().StringVar(&q.Topology, "topology", "", "only hosts with this topology")
	cmd.Flags().StringVar(&sort, "sort", "", "show this column, and its highest values first: "+statNames())
	return cmd
}

// describeRemoved says what the ledger has of removed hosts.
func describeRemoved(f admin.Fleet) (text string) {
	r := f.Removed
	if r.Hosts == 0 {
		return ""
	}
	text = fmt.Sprintf("the ledger includes %s; %s and %s stayed on them", plural.Count(r.Hosts, "removed host"), plural.Count(r.Stayed, "event"), plural.Count(r.DeadLetters, "dead letter"))
	if r.UnreadBytes > 0 {
		text += ", with " + plural.Count(r.UnreadBytes, "unread byte")
	}
	if r.Unreported > 0 {
		text += fmt.Sprintf(", and the counts of %d are unknown", r.Unreported)
	}
	text += "\n"
	for _, h := range r.Recent {
		if !h.Unreported {
			text += fmt.Sprintf("  %s, removed %s ago: %s, %s, %s\n", h.Name, cli.Ago(h.Removed),
				plural.Count(h.Stayed, "event"), plural.Count(h.DeadLetters, "dead letter"), plural.Count(h.UnreadBytes, "unread byte"))
		}
	}
	return text
}

// hostRate is a dash unless h is connected: a host goes on working without the cluster.
func hostRate(h admin.FleetHost, perSecond float64) string {
	if h.State != "connected" {
		return "-"
	}
	return fmt.Sprintf("%.0f", perSecond)
}

// revisions is "web@3,audit@1".
func revisions(h admin.FleetHost) string {
	var all []string
	for _, t := range h.Topologies {
		switch {
		case h.Local:
			all = append(all, t.Name+"@local")
		case t.Version > 0:
			all = append(all, fmt.Sprintf("%s@%d", t.Name, t.Version))
		case t.Draining > 0:
			all = append(all, t.Name+"@draining")
		}
	}
	return cli.OrDash(strings.Join(all, ","))
}

func ledger(l agent.Ledger, topics map[string]int64) [][]string {
	rows := [][]string{{"ledger", fmt.Sprintf("received %d, copied %d, carried %d; delivered %d, held %d, dropped %d, dead %d; unaccounted %d",
		l.Received, l.Copied, l.Carried, l.Delivered, l.Held, l.Dropped, l.DeadLettered, l.Unaccounted)}}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		rows = append(rows, []string{"topic " + name, plural.Count(topics[name], "record")})
	}
	return rows
}

func newDescribe() *cobra.Command {
	return withSession(&cobra.Command{
		Use: "describe HOST", Short: "Show one host and all its problems", Args: cobra.ExactArgs(1),
		Long:    `Shows what a host has last reported. For its components, run sluice topology describe --node HOST.`,
		Example: "  sluice fleet describe web-17\n  sluice fleet describe web-17 -o json",
	}, func(s session, args []string) error {
		h, err := s.host(args[0])
		if err != nil {
			return err
		}
		rows := [][]string{
			{"host", h.Name}, {"state", h.State}, {"health", strings.TrimSuffix(h.Health+": "+h.Reason, ": ")},
			{"labels", cli.OrDash(topologies.FormatLabels(h.Labels))}, {"principal", h.Principal}, {"joined", cli.Ago(h.Joined) + " ago, with token " + h.Token},
			{"last seen", cli.Ago(h.LastSeen)}, {"address", cli.OrDash(h.Address)}, {"node", cli.OrDash(h.Node)}, {"version", cli.OrDash(h.Version)},
			{"topologies", revisions(h)}, {"events/s", fmt.Sprintf("%s in, %s out", hostRate(h, h.InRate), hostRate(h, h.OutRate))},
		}
		if h.Release != 0 {
			rows = append(rows, []string{"release", fmt.Sprint(h.Release)})
		}
		if !h.LastSeen.IsZero() {
			rows = slices.Concat(rows, statRows(&h), ledger(h.Ledger, h.Topics))
		}
		for _, p := range h.Problems {
			rows = append(rows, []string{"problem", p.Path + ": " + p.Reason})
		}
		return cli.TableOrJSON(s.OutOrStdout(), s.form, h, "FIELD VALUE", rows)
	})
}

func newRemove() *cobra.Command {
	var force bool
	cmd := withSession(&cobra.Command{
		Use: "remove HOST...", Short: "Remove hosts and revoke their credentials", Args: cobra.MinimumNArgs(1),
		Long: `Deletes the hosts' credentials and frees their names. A host that still runs keeps its topologies
and its events, and can join again with a new token. If it is compromised, expire its token too.`,
		Example: "  sluice fleet remove web-17\n  sluice fleet remove web-17 web-18 --force",
	}, func(s session, names []string) error {
		o := cli.Outcomes(s.Command, s.form)
		for _, name := range names {
			h, err := s.host(name)
			if err == nil && !force {
				err = checkEmpty(h)
			}
			if err == nil {
				err = s.client.RemoveHost(s.Context(), name)
			}
			if err != nil {
				o.Failed(err)
				continue
			}
			o.Did(map[string]string{"removed": name}, "host %s is removed", name)
		}
		return o.End()
	})
	cmd.Flags().BoolVar(&force, "force", false, "also remove a host that may still hold undelivered events, dead letters or unread files")
	return cmd
}

// checkEmpty says why removing h could lose events.
func checkEmpty(h admin.FleetHost) error {
	switch {
	case h.LastSeen.IsZero():
		return fmt.Errorf("no running node has heard from host %s, so it may hold events; start it, or pass --force", h.Name)
	case h.Ledger.Held > 0:
		return fmt.Errorf("host %s has last reported %s not delivered; let it deliver, or pass --force", h.Name, plural.Count(h.Ledger.Held, "event"))
	case h.DeadLetters > 0:
		return fmt.Errorf("host %s has last reported %s; redrive or purge them with sluice dlq, or pass --force", h.Name, plural.Count(h.DeadLetters, "dead letter"))
	case h.UnreadBytes > 0:
		return fmt.Errorf("host %s has last reported %s of its files not read; let it read them, or pass --force", h.Name, plural.Count(h.UnreadBytes, "byte"))
	}
	return nil
}
