package cluster

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
)

// WriteRestorePoint adds the age of the last restore point to a report of health, if the node has a tier in use.
func WriteRestorePoint(ctx context.Context, w io.Writer, c *admin.Client) {
	s, err := c.Tier(ctx)
	what := "restore point"
	if !s.Backup {
		what += " of the tiered topics"
	}
	switch {
	case err != nil || s.RestorePointAgeSeconds == 0:
	case s.RestorePoint.IsZero():
		_, _ = fmt.Fprintf(w, "no %s yet\n", what)
	default:
		_, _ = fmt.Fprintf(w, "last %s: %s ago\n", what, time.Duration(s.RestorePointAgeSeconds)*time.Second)
	}
}
