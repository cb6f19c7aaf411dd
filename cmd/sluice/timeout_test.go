package main

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/cmd/sluice/internal/failure"
)

func TestATimeoutIsReportedWithANextStep(t *testing.T) {
	var out strings.Builder
	failure.Complain(&out, fmt.Errorf("create topics: %w", context.DeadlineExceeded))
	got := out.String()
	if !strings.HasPrefix(got, "error: create topics: timed out") || !strings.Contains(got, "sluice cluster health") || strings.Contains(got, "context") {
		t.Errorf("got %q, want what timed out and what to run next", got)
	}
}
