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

// syncWriter sends a record only after the one before it is acknowledged, and none after a failure.
type syncWriter struct {
	recordWriter
	failure error
}

func (w *syncWriter) Write(ctx context.Context, records []*kgo.Record) map[*kgo.Record]error {
	failed := map[*kgo.Record]error{}
	for _, r := range records {
		if w.failure == nil {
			w.failure = w.recordWriter.Write(ctx, []*kgo.Record{r})[r]
		}
		if w.failure != nil {
			failed[r] = w.failure
		}
	}
	return failed
}
