// Package cluster does the work of the cluster commands through a node's HTTP API.
package cluster

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

func Write(w io.Writer, s admin.ClusterStatus) error {
	controller := "none"
	rows := [][]string{}
	for _, n := range s.Nodes {
		state := n.State
		switch {
		case n.Leaving:
			state += ", leaving"
		case n.Fallback && n.Reached:
			state += ", fallback"
		case !n.Reached && (n.State == "alive" || n.Fallback):
			state = "unreachable"
		}
		if n.ControllerOnly {
			state, n.Kafka = state+", controller only", ""
		}
		if n.Number == s.Controller {
			controller = n.Name
		}
		rows = append(rows, []string{n.Name, fmt.Sprint(n.Number), state, cli.OrDash(n.Kafka), cli.OrDash(n.Rack), fmt.Sprint(n.Leaders), fmt.Sprint(n.Replicas), fmt.Sprint(n.Agents), releaseText(s, n)})
	}
	_, _ = fmt.Fprintf(w, "cluster %s   controller %s   %s, %s   reported by %s\n\n", s.ID, controller, plural.Count(s.Topics, "topic"), plural.Count(s.Partitions, "partition"), s.Asked)
	if err := cli.Table(w, "NODE NUMBER STATE KAFKA RACK LEADERS REPLICAS AGENTS RELEASE", rows); err != nil {
		return err
	}
	_, _ = fmt.Fprintf(w, "\n%s\n", versionText(s))
	if len(s.Moves) > 0 {
		_, _ = fmt.Fprintf(w, "\n%s being reassigned:\n", plural.Count(len(s.Moves), "partition"))
		if err := writeMoves(w, s.Moves); err != nil {
			return err
		}
	}
	if s.ThrottleBytesPerSecond > 0 {
		_, _ = fmt.Fprintf(w, "\n%s\n", throttleText(s.ThrottleBytesPerSecond))
	}
	for _, n := range s.Nodes {
		if n.Leaving && len(n.Pinned) > 0 {
			_, _ = fmt.Fprintf(w, "\n%s is removed once these agents have drained their channels: %s\n", n.Name, pinnedList(n.Pinned))
		}
	}
	for _, p := range append(stuckLines(s), s.Problems()...) {
		_, _ = fmt.Fprintf(w, "\n%s\n", p)
	}
	return nil
}

// releaseText is "-" where the node that answers does not know, or does not say.
func releaseText(s admin.ClusterStatus, n admin.ClusterNode) string {
	switch {
	case n.Release > 0:
		return fmt.Sprint(n.Release)
	case s.ClusterVersion == 0 && n.Name == s.Asked:
		return release.Unnumbered()
	}
	return "-"
}

// versionText names the nodes that keep the cluster version below the highest release that runs.
func versionText(s admin.ClusterStatus) string {
	if s.ClusterVersion == 0 {
		return fmt.Sprintf("%s runs release %s, which reports no releases and no cluster version; ask an upgraded node for them", s.Asked, release.Unnumbered())
	}
	nodes := slices.DeleteFunc(slices.Clone(s.Nodes), func(n admin.ClusterNode) bool { return n.State == "gone" })
	highest := s.ClusterVersion
	for _, n := range nodes {
		highest = max(highest, n.Release)
	}
	var behind []string
	for _, n := range nodes {
		switch {
		case !n.Reached:
			behind = append(behind, n.Name+" is not reached, so start or remove it")
		case n.Release < highest:
			behind = append(behind, fmt.Sprintf("%s runs release %d, so upgrade it", n.Name, n.Release))
		}
	}
	if highest == s.ClusterVersion || len(behind) == 0 {
		return fmt.Sprintf("cluster version %d", s.ClusterVersion)
	}
	return fmt.Sprintf("cluster version %d; it rises to %d once all nodes run that release: %s", s.ClusterVersion, highest, strings.Join(behind, "; "))
}

func writeMoves(w io.Writer, moves []admin.Move) error {
	var rows [][]string
	for _, m := range moves {
		rows = append(rows, []string{m.String(), cli.OrDash(kafkaclient.Numbers(m.From)), cli.OrDash(kafkaclient.Numbers(m.To))})
	}
	return cli.Table(w, "PARTITION FROM TO", rows)
}

// awaitMoves waits until left says that nothing is left, and shows how far it is.
// What is not done when the time is over goes on by itself.
func awaitMoves(cmd *cobra.Command, c *admin.Client, wait time.Duration, what string, left func(admin.ClusterStatus) (left int, done bool)) error {
	if wait == 0 {
		_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "%s: started; sluice cluster info shows the progress\n", what)
		return nil
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), wait)
	defer cancel()
	p := cli.NewPace(cmd.ErrOrStderr(), what)
	defer p.End()
	var last admin.ClusterStatus
	var notice stuckNotice
	err := c.AwaitCluster(ctx, func(s admin.ClusterStatus) bool {
		last = s
		if text := notice.step(s, time.Now()); text != "" {
			p.End()
			_, _ = fmt.Fprintln(cmd.ErrOrStderr(), text)
		}
		n, done := left(s)
		p.Is(n)
		return done
	})
	if err != nil && ctx.Err() != nil && cmd.Context().Err() == nil {
		return fmt.Errorf("%s: %s left after %s; it continues in the background, and sluice cluster info shows the progress%s",
			what, plural.Count(p.Left, "partition"), wait, unfinished(last))
	}
	return err
}

// Drain moves leadership off node, or ends the drain if off.
func Drain(cmd *cobra.Command, c *admin.Client, form, node string, wait time.Duration, off bool) error {
	if err := c.Drain(cmd.Context(), admin.DrainNode{Node: node, Off: off}); err != nil {
		return err
	}
	if off {
		return cli.Did(cmd, form, map[string]any{"node": node, "draining": false}, "node %s is no longer draining", node)
	}
	sole, err := currentSoleReplicas(cmd.Context(), c, node)
	if err != nil {
		return err
	}
	err = awaitMoves(cmd, c, wait, "drain "+node, func(s admin.ClusterStatus) (int, bool) {
		n, _ := s.Named(node)
		return n.Leaders, n.State != "alive" && !n.Fallback && n.Leaders <= len(sole)
	})
	if err != nil || wait == 0 {
		return err
	}
	if len(sole) > 0 {
		return soleReplicasError(node, sole)
	}
	return cli.Did(cmd, form, map[string]any{"node": node, "draining": true}, "node %s is drained: it leads no partitions and gets no new ones", node)
}

func nodeNames(s admin.ClusterStatus) string {
	var names []string
	for _, n := range s.Nodes {
		names = append(names, n.Name)
	}
	return cli.OrDash(strings.Join(names, ", "))
}

// Add waits for node to join and then balances the cluster.
func Add(cmd *cobra.Command, c *admin.Client, node string, f BalanceFlags) error {
	if _, err := f.options(); err != nil {
		return err
	}
	wait := f.Wait
	s, err := Status(cmd.Context(), c)
	if err != nil {
		return err
	}
	if n, there := s.Named(node); n.State == "draining" {
		_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "node %s is draining; to end that: sluice cluster drain %[1]s --off\n", node)
	} else if !there {
		_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "node %s has not joined yet; start it on its machine, with the cluster's --routes and --cluster-key:\n"+
			"  sluice serve --node %s --data DIR --cluster HOST:PORT --routes nats://HOST:PORT\n", node, node)
	}
	if wait == 0 {
		return &cli.UsageError{Err: fmt.Errorf("--wait 0: cluster add has to wait for the node to join; give a duration such as 10m")}
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), wait)
	defer cancel()
	if err := c.AwaitCluster(ctx, func(s admin.ClusterStatus) bool {
		n, there := s.Named(node)
		f.added = n.Name
		return there && n.State == "alive" && n.Reached
	}); err != nil {
		if ctx.Err() != nil && cmd.Context().Err() == nil {
			err = fmt.Errorf("node %s has not joined within %s; check its log, its --routes and its --cluster-key", node, wait)
		}
		return err
	}
	return Balance(cmd, c, f, fmt.Sprintf("node %s has joined", node))
}

// clusterStatusTimeout bounds one request for the cluster's status. A frozen node
// accepts the connection and never answers.
const clusterStatusTimeout = 15 * time.Second

func Status(ctx context.Context, c *admin.Client) (admin.ClusterStatus, error) {
	return statusFrom(ctx, c.Cluster)
}

func statusFrom(ctx context.Context, ask func(context.Context) (admin.ClusterStatus, error)) (admin.ClusterStatus, error) {
	limited, cancel := context.WithTimeout(ctx, clusterStatusTimeout)
	defer cancel()
	s, err := ask(limited)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		err = &cli.ExitError{Code: cli.ExitUnreachable, Err: fmt.Errorf("the node has not answered within %s; try another node with --server", clusterStatusTimeout)}
	}
	return s, err
}

// WriteInventory prints the lineage, the fence, and for each kind a count and a digest of its items.
func WriteInventory(w io.Writer, inventory admin.Inventory) error {
	for _, g := range inventory.Lineage {
		cli.Say(w, "%v: %s", g, g.ID)
	}
	if f := inventory.Fence; f.Set() {
		cli.Say(w, "fenced (%s): %s", f.Kind, f.Why)
	}
	digests := map[string][]string{}
	for _, item := range inventory.Items {
		digests[item.Kind] = append(digests[item.Kind], item.Digest)
	}
	var rows [][]string
	for _, kind := range slices.Sorted(maps.Keys(digests)) {
		sum := sha256.Sum256(fmt.Append(nil, digests[kind]))
		rows = append(rows, []string{kind, fmt.Sprint(len(digests[kind])), fmt.Sprintf("%.8x", sum)})
	}
	return cli.Table(w, "KIND ITEMS DIGEST", rows)
}

// WriteFaults lists the cluster's injected faults, which may explain its state. It is
// silent about a node that does not answer.
func WriteFaults(ctx context.Context, w io.Writer, c *admin.Client) {
	ctx, cancel := context.WithTimeout(ctx, clusterStatusTimeout)
	defer cancel()
	status, err := c.Faults(ctx)
	if err != nil || len(status.Faults) == 0 {
		return
	}
	_, _ = fmt.Fprintln(w, "\ninjected faults, which sluice chaos heal ends:")
	for _, a := range status.Faults {
		_, _ = fmt.Fprintf(w, "  %s (%v left)\n", terminal.Escape(a.Summary), a.Left().Round(time.Second))
	}
}
