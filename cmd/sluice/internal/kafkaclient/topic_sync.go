package kafkaclient

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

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
