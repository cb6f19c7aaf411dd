package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/config"
)

// RecoverCluster lets the stopped node in dir continue without the lost nodes, if accept.
// With asIs it also stops waiting for what a restore, repair or copy has left out.
func RecoverCluster(cmd *cobra.Command, form, dir string, lost []string, asIs, accept bool) (err error) {
	if len(lost) == 0 && !asIs {
		return &cli.UsageError{Err: errors.New("--lost is required: name the permanently lost nodes, for example --lost n2,n3; or see --as-is")}
	}
	nodes, err := numbersOf(lost)
	if err != nil {
		return err
	}
	if err := persistence.CheckMainDirectory(dir); err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(dir, "id")); err != nil {
		return fmt.Errorf("%s is not the data directory of a node: %w", dir, err)
	}
	o, err := storeOptions(cmd, dir)
	if err != nil {
		return err
	}
	o.Offline, o.KeepFormat = true, !accept
	store, err := persistence.Open(dir, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	if err := checkOnline(store); err != nil {
		return fmt.Errorf("recover %s: %w", dir, err)
	}
	found, err := broker.Examine(store, nodes)
	if err != nil {
		return fmt.Errorf("recover %s: %w", dir, err)
	}
	needed := len(found.Groups) > 0 || asIs || broker.IsCopy(store)
	if accept && needed {
		if err := errors.Join(broker.GiveUp(store, nodes), broker.Vouch(store, asIs)); err != nil {
			return fmt.Errorf("recover %s: %w", dir, err)
		}
	}
	if len(lost) > 0 || form == "json" {
		if err := writeBereft(cmd.OutOrStdout(), form, withBrokerIDs(store, found), accept); err != nil {
			return err
		}
	}
	switch {
	case len(lost) == 0 && accept:
		_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "now start the node; it goes on with what this directory holds. If its cluster has nodes that it does not know, never let them meet: it would lose what it accepts from now on")
	case !needed:
		_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "nothing to recover: the surviving nodes have a quorum; remove the lost nodes with sluice cluster remove NODE")
	case !accept:
		_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "nothing was changed; run again with --accept-loss to discard the data that only the lost nodes had")
		return &cli.ExitError{Code: cli.ExitDisk, Err: nil}
	default:
		_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "now run the same command on every other surviving node, then start them all. Never start a lost node with its old data directory")
	}
	return nil
}

// withBrokerIDs returns b with broker ids in place of node numbers, if the metadata can tell them.
func withBrokerIDs(store *persistence.Store, b broker.Bereft) broker.Bereft {
	image, _, err := broker.StoredMetadata(store)
	if err != nil {
		return b
	}
	id := func(node uint64) uint64 { return uint64(image.BrokerID(int32(node))) }
	b.Groups = slices.Clone(b.Groups)
	for i := range b.Groups {
		g := &b.Groups[i]
		g.Voters, g.Left = brokerid.Map(g.Voters, id), brokerid.Map(g.Left, id)
	}
	return b
}

// numbersOf reads names of nodes, or their numbers.
func numbersOf(names []string) (numbers []int32, err error) {
	for _, name := range names {
		n, ok := config.NumberOf(name)
		if !ok {
			return nil, &cli.UsageError{Err: fmt.Errorf("--lost: %q: a node's name ends with its number, as in n2", name)}
		}
		numbers = append(numbers, n)
	}
	return numbers, nil
}

func writeBereft(w io.Writer, form string, b broker.Bereft, accepted bool) error {
	if form == "json" {
		type group struct {
			Log    string   `json:"log"`
			Voters []uint64 `json:"voters"`
			Left   []uint64 `json:"left"`
		}
		out := struct {
			Groups   []group `json:"groups"`
			Others   int     `json:"others"`
			Metadata bool    `json:"metadata"`
			Accepted bool    `json:"accepted"`
		}{[]group{}, b.Others, b.Metadata, accepted}
		for _, g := range b.Groups {
			out.Groups = append(out.Groups, group(g))
		}
		return cli.WriteJSON(w, out)
	}
	type way struct{ voters, left string }
	ways := map[way]int{} // how many partitions go on so
	for _, g := range b.Groups {
		ways[way{fmt.Sprint(slices.Sorted(slices.Values(g.Voters))), fmt.Sprint(g.Left)}]++
	}
	rows := [][]string{}
	for x, n := range ways {
		rows = append(rows, []string{fmt.Sprint(n), x.voters, x.left})
	}
	slices.SortFunc(rows, func(a, b []string) int { return slices.Compare(a[1:], b[1:]) })
	if err := cli.Table(w, "PARTITIONS REPLICAS LEFT", rows); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "\nwithout the lost nodes, no quorum for %s (cluster metadata affected: %v); other partitions: %d\n", plural.Count(len(b.Groups), "partition"), b.Metadata, b.Others)
	return err
}
