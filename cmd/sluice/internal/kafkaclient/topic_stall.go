package kafkaclient

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// stallAfter is how long a write may take before the user is told of it.
const stallAfter = 10 * time.Second

// stallReporter reports writes that hang. The client retries silently until
// delivery.timeout.ms, two minutes by default, and does not reveal the broker's error.
type stallReporter struct {
	recordWriter
	warn io.Writer
}

func (s stallReporter) Write(ctx context.Context, records []*kgo.Record) map[*kgo.Record]error {
	reported := make(chan struct{})
	timer := time.AfterFunc(stallAfter, func() {
		defer close(reported)
		_, _ = fmt.Fprintf(s.warn, "warning: records are unacknowledged after %s, still retrying; run sluice cluster health to check for a full disk or a missing replica\n", stallAfter)
	})
	failed := s.recordWriter.Write(ctx, records)
	if !timer.Stop() {
		<-reported
	}
	return failed
}
