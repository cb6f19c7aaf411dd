package diskcmd

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	pollEvery = 500 * time.Millisecond
	// blockedMax is how long a drain may be blocked, and move nothing, before the command fails.
	blockedMax = 10 * time.Second
	// outageMax lets the node restart meanwhile.
	outageMax = time.Minute
)

func newDrain() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drain DIR",
		Short: "Move everything off a data disk, to the node's other disks",
		Long: `Waits, and exits with 0 only when the disk is empty. It fails if the other disks lack room.
The drain itself goes on until --undo or sluice disk remove, also after a restart.
The broker config replica.alter.log.dirs.io.max.bytes.per.second throttles it.`,
		Example: `  sluice disk drain /mnt/d2/sluice --node n2
  sluice disk drain /mnt/d2/sluice --node n2 --undo`,
		Args: cobra.ExactArgs(1),
	}
	form := cli.WithOutput(cmd, "table", "json")
	undo := cmd.Flags().Bool("undo", false, "end the drain, and use the disk again")
	timeout := cmd.Flags().Duration("timeout", 0, "how long to wait; 0: no limit")
	cmd.RunE = withDisk(cmd, func(c *admin.Client, disk admin.Disk) error {
		if err := c.DrainDisk(cmd.Context(), admin.DrainDisk{Dir: disk.Dir, Undo: *undo}); err != nil {
			return fmt.Errorf("drain a disk of %s: %w", disk.Node, err)
		}
		if *undo {
			disk.Draining, disk.DrainBlocked = false, ""
			return cli.Did(cmd, *form, disk, "%s on %s is no longer drained", disk.Dir, disk.Node)
		}
		wait := newDrainWait(disk, time.Now(), *timeout)
		if err := wait.follow(cmd, c); err != nil {
			return fmt.Errorf("%s: %w", remainder(wait.disk), err)
		}
		return cli.Did(cmd, *form, wait.disk, "%s on %s is empty; run sluice disk remove before you unmount it", disk.Dir, disk.Node)
	})
	return cmd
}

// drainWait decides when to stop waiting for a drain.
type drainWait struct {
	disk    admin.Disk // as last reported
	timeout time.Duration

	began    time.Time
	answered time.Time
	advanced time.Time // when it last shrank, or was not blocked
}

func newDrainWait(disk admin.Disk, now time.Time, timeout time.Duration) *drainWait {
	return &drainWait{disk: disk, timeout: timeout, began: now, answered: now, advanced: now}
}

// step takes the result of a poll.
func (w *drainWait) step(now time.Time, disk admin.Disk, pollErr error) (empty bool, err error) {
	if pollErr == nil {
		if disk.DrainBlocked == "" || disk.UsedBytes < w.disk.UsedBytes {
			w.advanced = now
		}
		w.disk, w.answered = disk, now
	}
	switch {
	case pollErr == nil && !disk.Draining:
		return false, errors.New("the drain was undone")
	case pollErr == nil && disk.Replicas == 0:
		return true, nil
	case pollErr == nil && now.Sub(w.advanced) >= blockedMax:
		return false, fmt.Errorf("%s. The drain goes on when it can; --undo ends it", disk.DrainBlocked)
	case now.Sub(w.answered) >= outageMax:
		return false, pollErr
	case w.timeout > 0 && now.Sub(w.began) >= w.timeout:
		return false, fmt.Errorf("not empty after %v. The drain goes on; run the command again to wait for it", w.timeout)
	}
	return false, nil
}

func (w *drainWait) follow(cmd *cobra.Command, c *admin.Client) error {
	line := cli.NewStatusLine(cmd.ErrOrStderr(), time.Second)
	defer line.Close()
	line.Say("draining: %s", remainder(w.disk))
	for {
		disk, pollErr := findDisk(cmd.Context(), c, w.disk.Dir)
		if empty, err := w.step(time.Now(), disk, pollErr); empty || err != nil {
			return err
		}
		status := remainder(w.disk)
		line.Show(func() string { return status })
		if !backoff.Sleep(cmd.Context(), pollEvery) {
			line.Say("the drain goes on; --undo ends it")
			return cmd.Context().Err()
		}
	}
}

func remainder(disk admin.Disk) string {
	return fmt.Sprintf("%s of %s left in %s on %s", cli.BinarySize(disk.UsedBytes), plural.Count(disk.Replicas, "replica"), disk.Dir, disk.Node)
}
