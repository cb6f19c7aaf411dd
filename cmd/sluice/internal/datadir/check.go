// Package datadir checks, repairs, backs up, restores and recovers a node's data directory,
// and rewinds the sources in it.
package datadir

import (
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/cluster/metacopy"
	"github.com/sluicehq/sluice/persistence"
)

const (
	metadataLog     = "topic/00000000000000000000000000000001/0"
	metadataWarning = "warning: the cluster metadata is damaged. After a repair, the node gets it from the other nodes, or from the file " + metacopy.Name + " in its directory. " +
		"Without either, topics may lose their names and configs: their intact records are then in topics named recovered-ID, and retention and compaction are switched off"
)

// Check verifies the store in dir and prints what it holds.
func Check(cmd *cobra.Command, form, dir string) error {
	o, err := storeOptions(cmd, dir)
	if err != nil {
		return err
	}
	end := prepareScan(cmd.ErrOrStderr(), &o)
	names := collectTopicNames(dir, &o)
	r, err := persistence.Check(dir, o)
	end()
	if err != nil {
		return namedError{err, names}
	}
	queues, err := checkDeadLetters(cmd, dir)
	if err != nil {
		return err
	}
	if err := WriteReport(cmd.OutOrStdout(), form, dir, r, names, queues...); err != nil {
		return err
	}
	if len(r.Doubts) > 0 {
		if !adviseMounting(cmd.ErrOrStderr(), r) {
			_, _ = fmt.Fprintln(cmd.ErrOrStderr(), copyHint)
		}
		_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "on a cluster member, try to start the node first: it repairs damaged batches from the other replicas")
		_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "to continue with the remaining data: %s\n", repairCommand(dir, o.Disks, r))
		return &cli.ExitError{Code: cli.ExitDisk, Err: nil}
	}
	return nil
}

// ReportJSON is a persistence.Report for scripts.
type ReportJSON struct {
	Dir      string      `json:"dir"`
	Sequence uint64      `json:"sequence"`
	Logs     []logJSON   `json:"logs"`
	Doubts   []doubtJSON `json:"doubts"`
	Remarks  []doubtJSON `json:"remarks"` // ranges without records that are no damage
	Kept     string      `json:"kept,omitempty"`

	Disks       []diskJSON  `json:"disks,omitempty"`
	LostDisks   []string    `json:"lostDisks,omitempty"` // that a repair has removed
	DeadLetters []queueJSON `json:"deadLetters,omitempty"`
}

type logJSON struct {
	Name    string `json:"name"`
	Start   int64  `json:"start"`
	Next    int64  `json:"next"`
	Batches int    `json:"batches"`
	Bytes   int64  `json:"bytes"`
	partitionJSON
}

type doubtJSON struct {
	Log   string `json:"log,omitempty"`
	First int64  `json:"first"`
	Next  int64  `json:"next"`
	What  string `json:"what"`
	partitionJSON
}

// WriteReport prints what a check or a repair has found.
func WriteReport(w io.Writer, form, dir string, r persistence.Report, names topicNames, queues ...queueJSON) error {
	if form == "json" {
		out := ReportJSON{Dir: dir, Sequence: r.Sequence, Logs: []logJSON{}, Doubts: []doubtJSON{}, Remarks: []doubtJSON{}, Kept: r.Kept, DeadLetters: queues, LostDisks: r.LostDisks}
		for _, d := range r.Disks {
			out.Disks = append(out.Disks, diskJSON(d))
		}
		for _, l := range r.Logs {
			out.Logs = append(out.Logs, logJSON{l.Name, int64(l.Start), int64(l.Next), l.Batches, l.Bytes, names.partitionOf(l.Name)})
		}
		for _, d := range r.Doubts {
			out.Doubts = append(out.Doubts, doubtJSON{d.Log, int64(d.First), int64(d.Next), d.What, names.partitionOf(d.Log)})
		}
		for _, d := range r.Remarks {
			out.Remarks = append(out.Remarks, doubtJSON{d.Log, int64(d.First), int64(d.Next), d.What, names.partitionOf(d.Log)})
		}
		return cli.WriteJSON(w, out)
	}
	var rows [][]string
	for _, l := range r.Logs {
		rows = append(rows, []string{names.in(l.Name), fmt.Sprint(l.Start), fmt.Sprint(l.Next), fmt.Sprint(l.Records), fmt.Sprint(l.Batches), fmt.Sprint(l.Bytes)})
	}
	if err := cli.Table(w, "LOG START NEXT RECORDS BATCHES BYTES", rows); err != nil {
		return err
	}
	if err := writeDisks(w, r.Disks); err != nil {
		return err
	}
	writeDeadLetters(w, queues)
	for _, d := range r.Remarks {
		_, _ = fmt.Fprintf(w, "offset gap: %s\n", names.in(d.String()))
	}
	for _, d := range r.Doubts {
		_, _ = fmt.Fprintf(w, "possibly lost: %s\n", names.in(d.String()))
	}
	if slices.ContainsFunc(r.Doubts, func(d persistence.Doubt) bool { return d.Log == metadataLog }) {
		_, _ = fmt.Fprintln(w, metadataWarning)
	}
	if len(r.Doubts) == 0 {
		_, _ = fmt.Fprintf(w, "%s: intact, up to transaction %d\n", dir, r.Sequence)
	}
	return nil
}
