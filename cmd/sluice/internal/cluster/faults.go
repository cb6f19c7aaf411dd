package cluster

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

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
