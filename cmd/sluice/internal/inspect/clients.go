package inspect

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	clientsShown = 10 // of each kind, without --all
	topicsShown  = 3  // in a row of the table
	idShown      = 40 // characters of a client id, in a row of the table
)

// IsClient reports whether path names a producer or consumer actor.
func IsClient(path string) bool {
	path = strings.TrimPrefix(path, "broker/")
	return strings.HasPrefix(path, "producer/") || strings.HasPrefix(path, "consumer/")
}

// clientList is the producer and consumer actors of a tree.
type clientList struct {
	shown  []admin.ActorNode // producers first, then busiest first
	hidden map[string]bool   // by path
}

func selectClients(tree admin.ActorNode, all bool) clientList {
	var clients []admin.ActorNode
	tree.Walk(func(n admin.ActorNode, _ int) {
		if n.Client != nil {
			clients = append(clients, n)
		}
	})
	slices.SortStableFunc(clients, func(a, b admin.ActorNode) int {
		return cmp.Or(cmp.Compare(b.Kind, a.Kind), cmp.Compare(b.Client.BytesPerSecond, a.Client.BytesPerSecond),
			cmp.Compare(b.Client.RequestsPerSecond, a.Client.RequestsPerSecond))
	})
	list, count := clientList{hidden: map[string]bool{}}, map[string]int{}
	for _, n := range clients {
		if count[n.Kind]++; all || count[n.Kind] <= clientsShown {
			list.shown = append(list.shown, n)
		} else {
			list.hidden[n.Path] = true
		}
	}
	return list
}

func (l clientList) omission() string {
	return fmt.Sprintf("%d less busy producers and consumers are not shown; `sluice actor tree --all` lists them", len(l.hidden))
}

func (l clientList) write(w io.Writer) error {
	if len(l.shown) == 0 {
		return nil
	}
	var rows [][]string
	for _, n := range l.shown {
		c, id := n.Client, []rune(n.Client.ID)
		if len(id) > idShown {
			id = append(id[:idShown], '…')
		}
		rows = append(rows, []string{n.Path, cli.OrDash(string(id)), c.Peer, fmt.Sprintf("%.1f", c.RequestsPerSecond),
			fmt.Sprintf("%.1f", c.RecordsPerSecond), cli.BinarySize(int64(c.BytesPerSecond)), topicList(c, topicsShown)})
	}
	if _, err := fmt.Fprintln(w); err != nil {
		return err
	}
	if err := cli.Table(w, "PATH CLIENT-ID PEER REQUESTS/S RECORDS/S BYTES/S TOPICS", rows); err != nil || len(l.hidden) == 0 {
		return err
	}
	_, err := fmt.Fprintln(w, l.omission())
	return err
}

func topicList(c *admin.ActorClient, limit int) string {
	list := strings.Join(c.Topics[:min(limit, len(c.Topics))], ",")
	if c.MoreTopics || len(c.Topics) > limit {
		list += ",…"
	}
	return cli.OrDash(list)
}

func clientFields(c *admin.ActorClient) [][]string {
	return [][]string{
		{"client id", cli.OrDash(c.ID)},
		{"peer", c.Peer},
		{"topics", topicList(c, len(c.Topics))},
		{"requests", fmt.Sprintf("%d (%.1f/s)", c.Requests, c.RequestsPerSecond)},
		{"records", fmt.Sprintf("%d (%.1f/s)", c.Records, c.RecordsPerSecond)},
		{"bytes", fmt.Sprintf("%s (%s/s)", cli.BinarySize(c.Bytes), cli.BinarySize(int64(c.BytesPerSecond)))},
	}
}
