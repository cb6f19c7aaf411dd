// Package tapcmd is sluice tap: it prints a sample of the events that pass a component, or of the
// records that reach a topic.
package tapcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/internal/pipeline/filter"
	"github.com/sluicehq/sluice/runtime/admin"
)

type options struct {
	tap.Request
	node     string
	onHost   bool // the client asks an edge host, which has no topics
	duration time.Duration
}

// Command returns sluice tap.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "tap COMPONENT",
		Short: "Print a sample of the events that pass a source, channel, sink or topic",
		Long: `Prints events as they pass, without slowing them down, until Ctrl-C, -n or --for. How many were
skipped, and why, goes to standard error.

COMPONENT is a source, channel or sink on any node (k1, a1.k1 or a1/sink/k1), or a topic (orders or
topic/orders). --where is an expression over body, headers and json, and for a topic also over key,
partition, offset and timestamp.`,
		Example: `  sluice tap a1.k1 -n 20
  sluice tap r1 --side in --where 'headers.host=="web1"' -o json`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd, "text", "json"), nodeflags.WithServer(cmd)
	var o options
	flags := cmd.Flags()
	flags.StringVar(&o.Where, "where", "", "show only events for which this expression is true")
	flags.StringVar((*string)(&o.Side), "side", "", "in or out: a source before or after its interceptors (default out); what a channel gets or gives (default in)")
	flags.Int64VarP(&o.Limit, "num", "n", 0, "stop after this many events")
	flags.DurationVar(&o.duration, "for", 0, "stop after this long")
	flags.IntVar(&o.Rate, "rate", tap.RateDefault, fmt.Sprintf("show at most this many events a second, up to %d", tap.RateMax))
	flags.StringVar(&o.node, "node", "", "the edge host; or the node, if the component runs on several")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o.Component = args[0]
		if err := o.check(); err != nil {
			return &cli.UsageError{Err: err}
		}
		c, err := client()
		if err != nil {
			return err
		}
		if o.node != "" { // the tap reports any error
			if found, _ := c.Fleet(cmd.Context(), admin.FleetQuery{Name: o.node}); len(found.Hosts) > 0 {
				c, o.node, o.onHost = c.On(o.node), "", true
			}
		}
		out := &printer{events: cmd.OutOrStdout(), notes: cmd.ErrOrStderr(), json: *form == "json", filtered: o.Where != ""}
		f, err := openFeed(cmd.Context(), c, o, out)
		if err != nil {
			return err
		}
		return follow(cmd.Context(), f, o.duration, out)
	}
	return cmd
}

func (o options) check() error {
	switch {
	case o.Side != "" && o.Side != tap.In && o.Side != tap.Out:
		return fmt.Errorf("--side %s: want in or out", o.Side)
	case o.Rate < 1 || o.Rate > tap.RateMax:
		return fmt.Errorf("--rate %d: want 1 to %d", o.Rate, tap.RateMax)
	case o.Limit < 0 || o.duration < 0:
		return errors.New("-n and --for cannot be negative")
	}
	_, err := filter.Compile(o.Where)
	if e, ok := errors.AsType[*filter.Error](err); ok && e.Position > 0 {
		line := strings.NewReplacer("\n", " ", "\t", " ").Replace(o.Where)
		return fmt.Errorf("--where: %s\n  %s\n  %*s", e.Message, line, e.Position, "^")
	} else if err != nil {
		return fmt.Errorf("--where: %w", err)
	}
	return nil
}

const (
	pollWait = time.Second
	// endMax is how long the last read and the closing may take.
	endMax = 3 * time.Second
)

// follow prints events until the feed is done, ctx ends or duration has passed. Each is a normal end.
func follow(ctx context.Context, f feed, duration time.Duration, out *printer) error {
	if duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, duration)
		defer cancel()
	}
	done, err := false, error(nil)
	for !done && err == nil {
		done, err = step(ctx, f, pollWait, out)
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), endMax)
	defer cancel()
	if !done && ctx.Err() != nil {
		_, err = step(last, f, 0, out) // so that the counts are those of the end
	}
	f.close(last)
	return errors.Join(err, out.summary())
}

func step(ctx context.Context, f feed, wait time.Duration, out *printer) (done bool, err error) {
	p, err := f.next(ctx, wait)
	if err != nil {
		return false, err
	}
	if err := out.page(p); err != nil {
		return true, err
	}
	if p.Error != "" {
		return true, errors.New(p.Error)
	}
	return p.Done, nil
}

// feed is an open tap on a component or a topic.
type feed interface {
	// next returns the new events, waiting for one for about wait. After an error it has not advanced.
	next(ctx context.Context, wait time.Duration) (page, error)
	close(ctx context.Context)
}

type page struct {
	tap.Page
	places []place // of the events, if they are a topic's records
}

// openFeed finds what o names. A component wins over a topic of the same name.
func openFeed(ctx context.Context, c *admin.Client, o options, out *printer) (feed, error) {
	all, err := c.TapComponents(ctx)
	if err != nil {
		return nil, err
	}
	found, err := tap.Find(all.Components, o.Component)
	if errors.Is(err, tap.ErrNotFound) {
		name, explicit := strings.CutPrefix(o.Component, "topic/")
		if f, topicErr := openTopic(ctx, c, name, o); topicErr == nil {
			out.note("tapping topic %s", name)
			return f, nil
		} else if explicit || !o.onHost && !strings.Contains(name, "/") && !errors.Is(topicErr, admin.ErrNotFound) {
			return nil, topicErr
		}
		if hosts, _ := c.Fleet(ctx, admin.FleetQuery{}); hosts.Totals.Hosts > 0 { // without an answer there is no hint
			err = fmt.Errorf("%w\nfor a component on an edge host, add --node HOST; sluice fleet list shows the hosts", err)
		}
		if len(all.Unreachable) > 0 {
			err = fmt.Errorf("%w\nit may be on a node that did not answer: %s", err, strings.Join(all.Unreachable, ", "))
		}
	}
	if err != nil {
		return nil, err
	}
	var nodes []string
	for _, instance := range found {
		nodes = append(nodes, instance.Node)
	}
	if o.node == "" {
		o.node = nodes[0]
	} else if !slices.Contains(nodes, o.node) {
		return nil, fmt.Errorf("%s does not run on node %s, but on %s", found[0].Path(), o.node, strings.Join(nodes, ", "))
	}
	o.Component = found[0].Path()
	opened, err := c.OpenTap(ctx, o.node, o.Request)
	if err != nil {
		return nil, err
	}
	others := ""
	if nodes = slices.DeleteFunc(nodes, func(n string) bool { return n == o.node }); len(nodes) > 0 {
		others = "; it also runs on " + strings.Join(nodes, ", ") + " (see --node)"
	}
	out.note("tapping %s (%s) on %s%s", strings.TrimPrefix(o.Component, "agent/"), opened.Side, o.node, others)
	return &componentFeed{client: c, tap: opened}, nil
}

type componentFeed struct {
	client *admin.Client
	tap    tap.Opened
	cursor int64
}

func (f *componentFeed) next(ctx context.Context, wait time.Duration) (page, error) {
	p, err := f.client.ReadTap(ctx, f.tap, f.cursor, wait)
	if err == nil {
		f.cursor = p.Cursor
	}
	return page{Page: p}, err
}

func (f *componentFeed) close(ctx context.Context) {
	_ = f.client.CloseTap(ctx, f.tap) // otherwise it ends by itself
}
