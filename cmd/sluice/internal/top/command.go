// Package top is sluice top: the cluster's flows, topics, groups and nodes, each second.
package top

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/runtime/admin"
)

const intervalMin = 100 * time.Millisecond

// Command returns sluice top.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "top [flows|topics|groups|nodes|failures]",
		Short: "Watch the cluster's flows, topics, groups and nodes, each second",
		Long: `Shows the whole cluster through any of its nodes: rates, channel fill, lag, the ledger, and
what is failing.

On a terminal it fills the screen: Tab or 1 to 6 choose a view, s the column to sort by, r reverses
the order, the arrow and page keys scroll, and q quits. With --count, or into a pipe, it prints one
frame after the other; with -o json, one line for each. A dash stands for an unknown number.
If the node goes away, top says so and reconnects.`,
		Example: `  sluice top
  sluice top groups --sort lag --count 1`,
		Args: cobra.MatchAll(cobra.MaximumNArgs(1), cobra.OnlyValidArgs),
	}
	for _, v := range views {
		cmd.ValidArgs = append(cmd.ValidArgs, v.name)
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	flags := cmd.Flags()
	interval := flags.Duration("interval", time.Second, "time between frames")
	count := flags.IntP("count", "n", 0, "print this many frames and exit (0: until interrupted)")
	limit := flags.Int("limit", 20, "rows of a table in a printed frame, and topics and groups in JSON (0: all, up to 10000)")
	filter := flags.String("filter", "", "show only agents, topics and groups with this in their name")
	instances := flags.Bool("instances", false, "list an agent once for each node that runs it, as JSON always does")
	order := flags.String("sort", "", "sort by this column, such as in/s, fill, size or lag, in the views that have it")

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		s, err := newSelection(args, *order, *filter)
		switch {
		case err != nil:
			return &cli.UsageError{Err: err}
		case *interval < intervalMin:
			return &cli.UsageError{Err: fmt.Errorf("--interval %s: want %s or more", *interval, intervalMin)}
		case *count < 0:
			return &cli.UsageError{Err: fmt.Errorf("--count %d: want 0 or more", *count)}
		case *limit < 0 || *limit > admin.OverviewLimitMax:
			return &cli.UsageError{Err: fmt.Errorf("--limit %d: want 0 to %d", *limit, admin.OverviewLimitMax)}
		}
		c, err := client()
		if err != nil {
			return err
		}
		query := admin.OverviewQuery{Limit: admin.OverviewLimitMax, Filter: *filter} // sorting needs all
		query.Merge = *form == "table" && !*instances
		if *form == "json" && *limit > 0 {
			query.Limit = *limit
		}
		ctx, cancel := context.WithCancel(cmd.Context())
		defer cancel()
		first, updates, err := watch(ctx, *interval, func(ctx context.Context) (admin.Overview, error) { return c.Overview(ctx, query) })
		if err != nil {
			return err
		}
		out := cmd.OutOrStdout()
		if screen, ok := out.(*os.File); ok && *form == "table" && *count == 0 && isInteractive(os.Stdin, screen) {
			return interact(ctx, os.Stdin, screen, s, first, updates)
		}
		p := printer{out: out, warn: cmd.ErrOrStderr(), json: *form == "json", selection: s, limit: *limit}
		return p.run(ctx, *count, first, updates)
	}
	return cmd
}

// selection is what the user has chosen to see.
type selection struct {
	tab    int // 0 is all views; otherwise views[tab-1]
	filter string
	orders []order // for each view
	scroll int     // the first row
}

type order struct {
	column   int // -1: as the node lists them
	reversed bool
	chosen   bool // by the user; until then, what fails comes first
}

func newSelection(args []string, sortBy, filter string) (*selection, error) {
	s := &selection{filter: strings.ToLower(filter)}
	if len(args) == 1 {
		s.tab = 1 + slices.IndexFunc(views, func(v view) bool { return v.name == args[0] })
	}
	var known []string
	for i, v := range views {
		o := order{column: slices.IndexFunc(v.columns, func(c column) bool { return strings.EqualFold(c.title, v.sortBy) })}
		for k, c := range v.columns {
			name := strings.ToLower(c.title)
			if (s.tab == 0 || s.tab == i+1) && !slices.Contains(known, name) {
				known = append(known, name)
			}
			if name == strings.ToLower(sortBy) {
				o.column, o.chosen = k, true
			}
		}
		s.orders = append(s.orders, o)
	}
	if sortBy != "" && !slices.Contains(known, strings.ToLower(sortBy)) {
		return nil, fmt.Errorf("--sort %s: want one of %s", sortBy, strings.Join(known, ", "))
	}
	return s, nil
}
