package inspect

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

// WriteTree prints the tree, then its Kafka clients: all, or the busiest.
func WriteTree(w io.Writer, tree admin.ActorNode, all bool) error {
	var rows [][]string
	clients := selectClients(tree, all)
	// A path ends with the actor's name, so on a terminal one column serves for both.
	head, compact := "ACTOR KIND STATE SINCE RESTARTS MAILBOX PATH REASON", cli.TableWidth(w) > 0
	if compact {
		head = "PATH KIND STATE SINCE RESTARTS MAILBOX REASON"
	}
	tree.Walk(func(n admin.ActorNode, depth int) {
		if clients.hidden[n.Path] {
			return
		}
		why := n.Reason
		if why == "" && n.Failure != "" {
			why = "last failure: " + n.Failure
		}
		if !n.RetryAt.IsZero() {
			why += fmt.Sprintf(" (retry in %s)", max(time.Until(n.RetryAt), 0).Round(100*time.Millisecond))
		}
		indent := strings.Repeat("  ", depth)
		row := []string{indent + n.Name, n.Kind, string(n.State), cli.Ago(n.Since), fmt.Sprint(n.Restarts), fmt.Sprint(n.Mailbox)}
		if compact {
			row[0] = indent + cmp.Or(n.Path, n.Name)
		} else {
			row = append(row, cli.OrDash(n.Path))
		}
		rows = append(rows, append(row, cli.FirstLine(why)))
	})
	if err := cli.Table(w, head, rows); err != nil {
		return err
	}
	return clients.write(w)
}

// FindActor is the path of the one actor that name means.
func FindActor(ctx context.Context, c *admin.Client, name string) (string, error) {
	tree, err := c.ActorTree(ctx)
	if err != nil {
		return "", err
	}
	return actorPath(tree, name)
}

// actorPath is the path in tree that is name or ends with it: agent/a1/sink/k1
// is also a1/sink/k1, a1/k1, sink/k1 and k1, where no other is.
func actorPath(tree admin.ActorNode, name string) (string, error) {
	if _, ok := tree.Find(name); ok && name != "" {
		return name, nil
	}
	var meant, all []string
	tree.Walk(func(n admin.ActorNode, _ int) {
		if n.Path == "" {
			return // the node itself
		}
		if n.Client == nil { // there may be thousands
			all = append(all, n.Path)
		}
		if isCalled(n.Path, name) {
			meant = append(meant, n.Path)
		}
	})
	if len(meant) == 0 && IsClient(name) {
		return "", fmt.Errorf("actor %s: %w: its connection may have closed; `sluice actor tree --all` lists the current ones", name, admin.ErrNotFound)
	}
	switch len(meant) {
	case 1:
		return meant[0], nil
	case 0:
		return "", fmt.Errorf("actor %s: %w; known actors: %s", name, admin.ErrNotFound, cli.OrDash(listPaths(all)))
	}
	return "", &cli.UsageError{Err: fmt.Errorf("actor name %s is ambiguous; it matches %s", name, listPaths(meant))}
}

// listPaths is bounded because a broker may have thousands of partitions.
func listPaths(paths []string) string {
	const shown = 20
	if len(paths) <= shown {
		return strings.Join(paths, ", ")
	}
	return fmt.Sprintf("%s and %d more; see `sluice actor tree`", strings.Join(paths[:shown], ", "), len(paths)-shown)
}

func isCalled(path, name string) bool {
	if name == "" {
		return false
	}
	if strings.HasSuffix(path, "/"+name) {
		return true
	}
	parts := strings.Split(path, "/") // agent, its name, sink, its name
	return len(parts) == 4 && name == parts[1]+"/"+parts[3]
}

func WriteActor(w io.Writer, n admin.ActorNode) error {
	rows := [][]string{
		{"path", n.Path}, {"kind", n.Kind},
		{"state", fmt.Sprintf("%s for %s", n.State, cli.Ago(n.Since))},
		{"reason", cli.OrDash(n.Reason)},
		{"restarts", fmt.Sprint(n.Restarts)},
		{"mailbox", fmt.Sprint(n.Mailbox)},
	}
	if !n.RetryAt.IsZero() {
		rows = append(rows, []string{"retry at", n.RetryAt.Format(time.RFC3339)})
	}
	if n.Client != nil {
		rows = append(rows, clientFields(n.Client)...)
	}
	clients := selectClients(n, false)
	for _, c := range n.Children {
		if !clients.hidden[c.Path] {
			rows = append(rows, []string{"child", fmt.Sprintf("%s %s", c.Path, c.State)})
		}
	}
	if len(clients.hidden) > 0 {
		rows = append(rows, []string{"child", clients.omission()})
	}
	if err := cli.Table(w, "FIELD VALUE", rows); err != nil {
		return err
	}
	if n.Failure == "" {
		return nil
	}
	failure := n.Failure
	if n.Stack != "" {
		failure += "\n\n" + strings.ReplaceAll(strings.TrimSpace(n.Stack), "\t", "    ")
	}
	_, err := fmt.Fprintf(w, "\nlast failure, %s ago:\n%s\n", cli.Ago(n.FailedAt), terminal.EscapeLines(failure))
	return err
}
