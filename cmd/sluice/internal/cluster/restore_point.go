package cluster

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/text/terminal"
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
	case s.RestorePointLacks != "":
		_, _ = fmt.Fprintf(w, "last %s: %s ago, without %s\n", what, time.Duration(s.RestorePointAgeSeconds)*time.Second, terminal.Escape(s.RestorePointLacks))
	default:
		_, _ = fmt.Fprintf(w, "last %s: %s ago\n", what, time.Duration(s.RestorePointAgeSeconds)*time.Second)
	}
}

// tierWarnings returns those of the node's tier, or that it lacks the tier which its cluster uses.
func tierWarnings(ctx context.Context, c *admin.Client) (warnings []string) {
	if s, err := c.Tier(ctx); err == nil {
		return s.Warnings
	}
	node, _ := c.Ready(ctx) // warnings are optional
	for _, why := range node.Reasons {
		if strings.HasSuffix(why.Reason, "with --tier") {
			warnings = append(warnings, why.Reason)
		}
	}
	return warnings
}
