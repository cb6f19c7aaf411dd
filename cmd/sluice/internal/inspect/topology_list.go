package inspect

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
)

// listWidth bounds a cell that lists names, so that a row with a name of 14 characters fits 80 columns.
const listWidth = 13

// PrintTopologyList prints one row for each deployed topology.
func PrintTopologyList(cmd *cobra.Command, c *admin.Client, form string) error {
	st, err := c.Status(cmd.Context())
	if err != nil {
		return err
	}
	if err := addHostFailures(cmd.Context(), c, st.Deployed); err != nil {
		cmd.PrintErrln("warning: failures on edge hosts are left out:", err)
	}
	if form == "json" {
		return cli.WriteJSON(cmd.OutOrStdout(), st.Deployed)
	}
	err = writeTopologyList(cmd.OutOrStdout(), st)
	for _, d := range st.Deployed {
		for _, why := range d.NotRunning {
			_, _ = fmt.Fprintln(cmd.ErrOrStderr(), terminal.Escape(d.Name+": not running: "+why))
		}
	}
	return err
}

// addHostFailures gives each topology one host's refusal, and one host's failing component.
func addHostFailures(ctx context.Context, c *admin.Client, deployed []deploy.Deployed) error {
	if !slices.ContainsFunc(deployed, func(d deploy.Deployed) bool { return len(d.Selectors) > 0 }) {
		return nil
	}
	f, err := c.Fleet(ctx, admin.FleetQuery{})
	for i := range deployed {
		d := &deployed[i]
		for _, h := range f.Hosts {
			for _, t := range h.Topologies {
				if t.Name == d.Name && t.Error != "" && d.ReloadError == "" {
					d.ReloadError = "host " + h.Name + ": " + t.Error
				}
			}
			for _, p := range h.Problems {
				agent, _, _ := strings.Cut(strings.TrimPrefix(p.Path, "agent/"), "/")
				if _, own := d.Selectors[agent]; own && p.Error && !h.Local && len(d.NotRunning) == 0 {
					d.NotRunning = []string{p.Path + " on " + h.Name + ": " + p.Reason}
				}
			}
		}
	}
	return err
}

// writeTopologyList puts failing topologies first, and the reasons for refusals below the table.
func writeTopologyList(w io.Writer, st admin.Status) error {
	var failing, others [][]string
	var refusals strings.Builder
	for _, d := range st.Deployed {
		var files []string
		for _, f := range d.Files {
			files = append(files, filepath.Base(f))
		}
		refused := "-"
		if d.ReloadError != "" {
			refused = "yes"
			refusals.WriteString("\n" + terminal.Escape(d.Name) + " was refused:\n  " + strings.ReplaceAll(terminal.EscapeLines(d.ReloadError), "\n", "\n  ") + "\n")
		}
		row := []string{d.Name, brief(d.Agents, "agent"), nodesOf(d, st.Node), cli.Ago(d.Since), brief(files, "file"), refused}
		if d.ReloadError != "" || len(d.NotRunning) > 0 {
			failing = append(failing, row)
		} else {
			others = append(others, row)
		}
	}
	if err := cli.Table(w, "NAME AGENTS NODES SINCE FILES REFUSED", append(failing, others...)); err != nil {
		return err
	}
	_, err := io.WriteString(w, refusals.String())
	return err
}

// brief lists names if they fit listWidth, and otherwise counts them.
func brief(names []string, noun string) string {
	switch all := strings.Join(names, ","); {
	case utf8.RuneCountInString(all) <= listWidth:
		return cli.OrDash(all)
	case len(names) == 1:
		return fmt.Sprintf("%.*s~", listWidth-1, all)
	}
	return plural.Count(len(names), noun)
}

// nodesOf says where the agents of a topology run: "n1,n3", "role=web", or "2 of 3 alive".
// What the cluster does not keep runs on the node that was asked.
func nodesOf(d deploy.Deployed, asked string) string {
	if d.Version == 0 && len(d.Agents) > 0 {
		return brief([]string{asked}, "node")
	}
	var names []string
	alive := 0
	for _, hosts := range d.Nodes {
		for _, h := range hosts {
			if slices.Contains(names, h.Name) {
				continue
			}
			if names = append(names, h.Name); h.State == "alive" {
				alive++
			}
		}
	}
	if alive < len(names) {
		return fmt.Sprintf("%d of %d alive", alive, len(names))
	}
	noun := "node"
	for _, selector := range d.Selectors {
		names, noun = append(names, cmp.Or(selector, "all hosts")), "placement"
	}
	slices.Sort(names)
	return brief(slices.Compact(names), noun)
}
