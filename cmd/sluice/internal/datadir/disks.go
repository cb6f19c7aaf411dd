package datadir

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/shellword"
	"github.com/sluicehq/sluice/persistence"
)

const diskFlag = "disk"

// WithDisks gives a command on a stopped node the flag that names its data disks.
func WithDisks(cmd *cobra.Command) {
	cmd.Flags().StringSlice(diskFlag, nil, "each data disk of the stopped node, if one has moved (default: those of its last start)")
}

// checkOnline keeps a replica that cannot be read from being counted as a surviving one.
func checkOnline(store *persistence.Store) error {
	for _, name := range store.Logs() {
		if err := store.FindLog(name).Offline(); err != nil {
			return &cli.ExitError{Code: cli.ExitDisk, Err: fmt.Errorf("log %s: %w; if its files are lost for good, run sluice repair first", name, err)}
		}
	}
	return nil
}

type diskJSON struct {
	Dir      string `json:"dir"`
	Main     bool   `json:"main"`
	Offline  string `json:"offline,omitempty"`
	Segments int    `json:"segments"`
	Bytes    int64  `json:"bytes"`
}

func writeDisks(w io.Writer, disks []persistence.DiskReport) error {
	if len(disks) == 0 {
		return nil
	}
	var rows [][]string
	for _, d := range disks {
		state := "ok"
		if d.Offline != "" {
			state = "offline"
		}
		rows = append(rows, []string{d.Dir, state, fmt.Sprint(d.Segments), fmt.Sprint(d.Bytes)})
	}
	_, _ = fmt.Fprintln(w)
	return cli.Table(w, "DISK STATE SEGMENTS BYTES", rows)
}

// adviseMounting reports whether logs need a disk that is offline.
func adviseMounting(w io.Writer, r persistence.Report) (missed bool) {
	for _, d := range r.Disks {
		if d.Missed() {
			missed = true
			_, _ = fmt.Fprintf(w, "mount %s first, and check again; if it is mounted elsewhere, name every data disk with --disk\n", d.Dir)
		}
	}
	return missed
}

// repairCommand is the command that accepts the loss in r. listed are the values of --disk.
func repairCommand(dir string, listed []string, r persistence.Report) string {
	command := "sluice repair " + shellword.Quote(dir) + " --accept-loss"
	for _, disk := range listed {
		command += " --disk " + shellword.Quote(disk)
	}
	for _, d := range r.Disks {
		if d.Missed() {
			command += " --lost-disk " + shellword.Quote(d.Dir)
		}
	}
	return command
}
