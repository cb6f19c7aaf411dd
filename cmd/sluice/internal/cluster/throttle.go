package cluster

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/admin"
)

// ParseRate reads a rate in bytes a second; 0 is none.
func ParseRate(text string) (int64, error) {
	if text == "off" {
		return 0, nil
	}
	n, err := humanize.ParseBytes(strings.TrimSuffix(text, "/s"))
	if err != nil || n < 1<<10 || n >= math.MaxInt64 {
		return 0, &cli.UsageError{Err: fmt.Errorf("throttle %q: want bytes a second, from 1KiB, such as 50MiB; or off", text)}
	}
	return int64(n), nil
}

func throttleText(rate int64) string {
	if rate == 0 {
		return "reassignments are not throttled"
	}
	return fmt.Sprintf("reassignments are throttled to %s/s for each node", cli.BinarySize(rate))
}

// Throttle sets the rate of all reassignments.
func Throttle(cmd *cobra.Command, c *admin.Client, form, text string) error {
	rate, err := ParseRate(text)
	if err == nil {
		err = c.Throttle(cmd.Context(), admin.Throttle{BytesPerSecond: rate})
	}
	if err != nil {
		return err
	}
	return cli.Did(cmd, form, admin.Throttle{BytesPerSecond: rate}, "%s", throttleText(rate))
}

// Throttled calls run, which starts reassignments, with the throttle in text if there is one.
func Throttled(cmd *cobra.Command, c *admin.Client, text string, run func() error) error {
	if text == "" {
		return run()
	}
	rate, err := ParseRate(text)
	if err != nil {
		return err
	}
	before, err := Status(cmd.Context(), c)
	if err == nil {
		err = c.Throttle(cmd.Context(), admin.Throttle{BytesPerSecond: rate})
	}
	if err != nil {
		return err
	}
	err = run()
	if !restoreThrottle(cmd.Context(), c, rate, before.ThrottleBytesPerSecond) {
		_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "%s until: sluice cluster throttle off\n", throttleText(rate))
	}
	return err
}

// restoreThrottle puts the earlier rate back, unless replicas are still moving or somebody
// has set another. It reports whether rate has ended.
func restoreThrottle(ctx context.Context, c *admin.Client, rate, earlier int64) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second) // also after Ctrl-C
	defer cancel()
	s, err := c.Cluster(ctx)
	if err != nil {
		return false
	}
	if s.ThrottleBytesPerSecond != rate {
		return true
	}
	moving := len(s.Moves) > 0
	for _, n := range s.Nodes {
		moving = moving || n.Leaving && n.Replicas > 0
	}
	return !moving && c.Throttle(ctx, admin.Throttle{BytesPerSecond: earlier}) == nil
}
