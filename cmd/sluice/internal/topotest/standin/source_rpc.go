package standin

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/flumerpc/avrorpc"
	"github.com/sluicehq/sluice/internal/flumerpc/calls"
	"github.com/sluicehq/sluice/internal/flumerpc/thriftrpc"
	"github.com/sluicehq/sluice/persistence/record"
)

// rpcProducer calls appendBatch of an avro or thrift source.
type rpcProducer struct {
	link
	call func(batch *record.Slab, deadline time.Time) (status string, err error)
}

func rpcSource(c *component) {
	f := &rpcProducer{}
	deflate := avrorpc.Deflates(c.Settings.String("compression-type"))
	compact := !strings.EqualFold(c.Settings.String("protocol"), "binary")
	f.link = link{address: c.listen("bind"), opened: func(conn net.Conn) (err error) {
		if c.is("thrift") {
			f.call = thriftCall(thriftrpc.NewClient(conn, compact))
			return nil
		}
		if deflate {
			if conn, err = avrorpc.Deflate(conn, 1); err != nil {
				return err
			}
		}
		f.call = avroCall(avrorpc.NewClient(conn))
		return nil
	}}
	c.feed(f, c.batchSize(), true, false)
}

func avroCall(client *avrorpc.Client) func(*record.Slab, time.Time) (string, error) {
	return func(batch *record.Slab, deadline time.Time) (string, error) {
		status, err := client.Do(calls.AppendBatch, func(dst []byte) []byte {
			dst = binary.AppendVarint(dst, int64(batch.Len()))
			for i := range batch.Len() {
				dst = batch.AppendFlumeEvent(dst, i)
			}
			return append(dst, 0)
		}, deadline)
		return status.String(), err
	}
}

func thriftCall(client *thriftrpc.Client) func(*record.Slab, time.Time) (string, error) {
	return func(batch *record.Slab, deadline time.Time) (string, error) {
		for i := range batch.Len() {
			client.Add(batch, i)
		}
		status, err := client.Do(deadline)
		return status.String(), err
	}
}

func (*rpcProducer) check(Event) error { return nil }

func (f *rpcProducer) send(ctx context.Context, events []Event, outcomes []Outcome) error {
	batch := batchOf(events...)
	defer batch.Release()
	return f.use(ctx, func(_ net.Conn, deadline time.Time) error {
		fill(outcomes, Unknown) // also after FAILED: one of several channels may have them
		status, err := f.call(batch, deadline)
		if err != nil {
			return err
		}
		if status != avrorpc.OK.String() {
			return fmt.Errorf("the source answered %s", status)
		}
		fill(outcomes, Acknowledged)
		return nil
	})
}

func batchOf(events ...Event) *record.Slab {
	batch := record.NewSlab(0)
	for i, e := range events {
		batch.Append([]byte(e.Body))
		for _, name := range slices.Sorted(maps.Keys(e.Headers)) {
			batch.SetHeader(i, name, []byte(e.Headers[name]))
		}
	}
	return batch
}

func arrivalOf(batch *record.Slab, i int) Arrival {
	headers := map[string]string{}
	for name, value := range batch.Headers(i) {
		headers[name] = string(value)
	}
	return Arrival{Body: string(batch.Body(i)), Headers: headers}
}
