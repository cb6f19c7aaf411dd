package tapcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/runtime/admin"
)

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
