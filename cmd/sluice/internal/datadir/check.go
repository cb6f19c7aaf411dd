// Package datadir checks, repairs, backs up, restores and recovers a node's data directory,
// and rewinds the sources in it.
package datadir

import (
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/cluster/metacopy"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/runtime/config"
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
	Dir          string      `json:"dir"`
	Sequence     uint64      `json:"sequence"`
	Logs         []logJSON   `json:"logs"`
	PossiblyLost []rangeJSON `json:"doubts"`
	Harmless     []rangeJSON `json:"remarks"` // ranges without records that are no damage
	Kept         string      `json:"kept,omitempty"`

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

type rangeJSON struct {
	Log   string `json:"log,omitempty"`
	First int64  `json:"first"`
	Next  int64  `json:"next"`
	What  string `json:"what"`
	partitionJSON
}

// WriteReport prints what a check or a repair has found.
func WriteReport(w io.Writer, form, dir string, r persistence.Report, names topicNames, queues ...queueJSON) error {
	if form == "json" {
		out := ReportJSON{Dir: dir, Sequence: r.Sequence, Logs: []logJSON{}, PossiblyLost: []rangeJSON{}, Harmless: []rangeJSON{}, Kept: r.Kept, DeadLetters: queues, LostDisks: r.LostDisks}
		for _, d := range r.Disks {
			out.Disks = append(out.Disks, diskJSON(d))
		}
		for _, l := range r.Logs {
			out.Logs = append(out.Logs, logJSON{l.Name, int64(l.Start), int64(l.Next), l.Batches, l.Bytes, names.partitionOf(l.Name)})
		}
		for _, d := range r.Doubts {
			out.PossiblyLost = append(out.PossiblyLost, rangeJSON{d.Log, int64(d.First), int64(d.Next), d.What, names.partitionOf(d.Log)})
		}
		for _, d := range r.Remarks {
			out.Harmless = append(out.Harmless, rangeJSON{d.Log, int64(d.First), int64(d.Next), d.What, names.partitionOf(d.Log)})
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

// quietFor is how long a check or a repair runs before it shows progress.
const quietFor = 2 * time.Second

// prepareScan fits the Go runtime to the cgroup's memory, as a node does, and has o show progress
// on w until end is called.
func prepareScan(w io.Writer, o *persistence.Options) (end func()) {
	if limit := (config.Memory{}).WithDefaults().Limit; limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit / 4 * 3)
	}
	began, line := time.Now(), cli.NewByteProgress(w, "")
	o.Progress = func(step string, done, total int64) {
		if done == 0 {
			line.End()
			line = cli.NewByteProgress(w, step)
		}
		if time.Since(began) >= quietFor {
			line.Update(done, total)
		}
	}
	return func() { line.End() }
}

// Repair reports the damage in dir and, if accept, rebuilds the store from what is left.
func Repair(cmd *cobra.Command, form, dir string, accept, truncate bool, lostDisks []string) error {
	o, err := storeOptions(cmd, dir)
	if err != nil {
		return err
	}
	o.KeepReplicated, o.LostDisks = !truncate, lostDisks
	end := prepareScan(cmd.ErrOrStderr(), &o)
	names := collectTopicNames(dir, &o)
	r, err := persistence.Repair(dir, accept, o)
	end()
	if err != nil {
		err = namedError{err, names}
	}
	if err != nil && len(r.Doubts) == 0 {
		return err
	}
	if err := WriteReport(cmd.OutOrStdout(), form, dir, r, names); err != nil {
		return err
	}
	for _, disk := range r.LostDisks {
		_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "removed the disk %s: take it out of --disk or log.dirs, or mount an empty one there\n", disk)
	}
	switch {
	case err != nil && !accept:
		adviseMounting(cmd.ErrOrStderr(), r)
		_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "nothing was changed; run again with --accept-loss to discard the possibly lost records")
		return &cli.ExitError{Code: cli.ExitDisk, Err: nil}
	case err != nil:
		return err
	case len(r.Doubts) == 0:
		_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "nothing to repair")
	case r.Kept == "":
		_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "repaired")
	default:
		_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "repaired; the replaced files are in %s\n", r.Kept)
	}
	return nil
}

type queueJSON struct {
	Name    string `json:"name"`
	Letters int    `json:"letters"`
	Damaged int    `json:"damaged"` // further lines
}

// checkDeadLetters reads every dead letter. A damaged line is no damage of the store: a crash
// can cut off a line, whose event then comes again.
func checkDeadLetters(cmd *cobra.Command, dir string) ([]queueJSON, error) {
	cipher, err := cipherOf(cmd, dir)
	if err != nil {
		return nil, err
	}
	store := deadletter.NewStore(dir, cipher)
	agent.OpenIdentities(dir, store) // for the present names of renamed components
	var queues []queueJSON
	for _, name := range store.Names() {
		snapshot, err := store.Queue(name).Snapshot()
		if err != nil {
			return nil, err
		}
		q := queueJSON{Name: name.String()}
		err = snapshot.Scan(0, func(e deadletter.Entry) bool {
			if e.Letter().Code == deadletter.CodeDamaged {
				q.Damaged++
			} else {
				q.Letters++
			}
			return true
		})
		snapshot.Close()
		if err != nil {
			return nil, err
		}
		queues = append(queues, q)
	}
	return queues, nil
}

func writeDeadLetters(w io.Writer, queues []queueJSON) {
	for _, q := range queues {
		line := fmt.Sprintf("dead letters: %s has %s", q.Name, plural.Count(q.Letters, "letter"))
		if q.Damaged > 0 {
			line += fmt.Sprintf(" and %s; see sluice dlq list %s --code %s", plural.Count(q.Damaged, "damaged line"), q.Name, deadletter.CodeDamaged)
		}
		_, _ = fmt.Fprintln(w, terminal.Escape(line))
	}
}
