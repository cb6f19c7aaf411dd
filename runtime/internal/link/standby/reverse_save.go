package standby

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmem"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
)

// saveOwn copies to a new topic the committed records that the source lacks or has aborted.
func (f *failback) saveOwn(ctx context.Context, m mirror.Topic, t forkedTopic) error {
	s := f.s
	if consistent.HoldsPositions(m.Topic) { // they mean nothing outside their topic
		s.Note("%s went further here, and follows the source; what its sinks delivered from here stays delivered", m.Topic)
		return nil
	}
	name := fmt.Sprintf("%.230s.cut-%d", m.Topic, cmp.Or(s.Export.Mirrors[m.Topic].Generation, s.Export.Lineage.Current().Number-1))
	out, err := newWriter(f.local.Cluster, s.Memory)
	if err != nil {
		return err
	}
	defer out.close()
	defer f.local.OpenBuffer(s.Memory)()
	defer f.source.OpenBuffer(s.Memory)()
	for n, id := range mirror.PartitionsOf(m) {
		s.Progress("saving the records of %s that the source lacks", id)
		to := partition.ID{Topic: name, Index: id.Index}
		saved, err := savedUpTo(ctx, f.local, to)
		if err != nil {
			return err
		}
		err = f.eachOwn(ctx, id, t.partitions[n], saved, func(r *kgo.Record) error {
			if err := f.createSaveTopic(ctx, name, m.Partitions); err != nil {
				return err
			}
			r.Headers = append(slices.Clip(r.Headers), kgo.RecordHeader{Key: offsetHeader, Value: strconv.AppendInt(nil, r.Offset, 10)})
			out.write(ctx, to, r)
			return out.failure()
		})
		if err := cmp.Or(err, out.flush(ctx)); err != nil {
			return err
		}
	}
	if out.written == 0 {
		return nil
	}
	s.Note("%s: saved %s that the source lacks in topic %s", m.Topic, plural.Count(out.written, "record"), name)
	if inventory.RoleOf(m.Topic) == inventory.Schemas {
		s.Note("%s: import any schemas among its saved records at the source, in mode IMPORT, or records with their ids cannot be decoded", m.Topic)
	}
	return nil
}

// eachOwn visits the committed records from an offset on that the source lacks.
func (f *failback) eachOwn(ctx context.Context, id partition.ID, p fork, from int64, visit func(*kgo.Record) error) error {
	from = max(from, p.unsharedFrom())
	local := f.local.Read(id, from, p.end, cluster.ReadCommitted)
	source := f.source.Read(id, max(from, p.sourceStart), min(p.branch, p.resume), cluster.ReadCommitted)
	local.SkipDeleted, source.SkipDeleted = true, true
	theirs := source.Next(ctx)
	for ours := local.Next(ctx); ours != nil; ours = local.Next(ctx) {
		for theirs != nil && theirs.Offset < ours.Offset {
			theirs = source.Next(ctx)
		}
		if source.Err != nil {
			return finding.AtSource("fetch", source.Err)
		}
		if p.lacks(ours, theirs) {
			if err := visit(ours); err != nil {
				return err
			}
		}
	}
	return local.Err
}

// createSaveTopic does nothing if the topic exists.
func (f *failback) createSaveTopic(ctx context.Context, name string, partitions int) error {
	if _, exists := f.s.View().Topic(name); exists {
		return nil
	}
	t := controller.NewTopic{Name: name, Partitions: int32(partitions), Factor: -1, Configs: map[string]*string{
		"cleanup.policy":    new("delete"),
		"retention.ms":      new("-1"),
		"retention.bytes":   new("-1"),
		"max.message.bytes": new(strconv.Itoa(recordBytesMax)),
	}}
	return controller.FirstError(f.s.Control().CreateTopics(ctx, []controller.NewTopic{t}, false))
}

// offsetHeader is the last header of a saved record.
const offsetHeader = "sluice.offset"

// savedUpTo returns the offset at which an interrupted saveOwn goes on.
func savedUpTo(ctx context.Context, local cluster.Side, to partition.ID) (int64, error) {
	if _, exists := local.Known[to.Topic]; !exists {
		return 0, nil
	}
	ends, err := local.ListAll(ctx, cluster.HighWatermark, []partition.ID{to})
	if err != nil || ends[to] == 0 {
		return 0, err
	}
	in := local.Read(to, ends[to]-1, ends[to], cluster.ReadUncommitted)
	if r := in.Next(ctx); r != nil && len(r.Headers) > 0 && r.Headers[len(r.Headers)-1].Key == offsetHeader {
		last, err := strconv.ParseInt(string(r.Headers[len(r.Headers)-1].Value), 10, 64)
		return last + 1, err
	}
	return 0, cmp.Or(in.Err, fmt.Errorf("topic %s holds other records; delete it", to.Topic))
}

const (
	recordBytesMax = 30 << 20
	// A writer sends at most windowBytes at a time, and counts recordOverhead for each record.
	windowBytes, recordOverhead = 4 << 20, 512
)

// writer produces copies of records in order, and none after one that has failed.
type writer struct {
	batched *kgo.Client
	// alone sends a record that fits into a batch only when it is compressed.
	alone            *kgo.Client
	window, buffered int    // bytes
	release          func() // the window's memory
	written          int

	mu  sync.Mutex
	err error
}

func newWriter(c *cluster.Cluster, memory *linkmem.Budget) (w *writer, err error) {
	dial := func(limit int, codec kgo.CompressionCodec) (*kgo.Client, error) {
		return c.Dial(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(int32(limit)), kgo.ProducerBatchCompression(codec),
			kgo.ManualFlushing(), kgo.RecordRetries(30), kgo.StopProducerOnDataLossDetected())
	}
	w = new(writer)
	if w.batched, err = dial(recordBytesMax, kgo.SnappyCompression()); err != nil {
		return nil, err
	}
	if w.alone, err = dial(3*recordBytesMax, kgo.GzipCompression()); err != nil {
		w.batched.Close()
		return nil, err
	}
	w.window, w.release = memory.ReserveShare(windowBytes)
	return w, nil
}

func (w *writer) close() {
	w.batched.Close()
	w.alone.Close()
	w.release()
}

func (w *writer) write(ctx context.Context, to partition.ID, r *kgo.Record) {
	client, size := w.batched, recordOverhead+len(r.Key)+len(r.Value)
	for _, h := range r.Headers {
		size += 10 + len(h.Key) + len(h.Value)
	}
	if size > recordBytesMax {
		client, size = w.alone, w.window
	}
	if w.buffered+size > w.window && w.flush(ctx) != nil {
		return
	}
	w.written, w.buffered = w.written+1, w.buffered+size
	client.Produce(ctx, &kgo.Record{Topic: to.Topic, Partition: to.Index, Key: r.Key, Value: r.Value, Headers: r.Headers, Timestamp: r.Timestamp}, func(_ *kgo.Record, err error) {
		w.fail(err)
	})
}

func (w *writer) flush(ctx context.Context) error {
	if w.buffered = 0; w.failure() == nil {
		w.fail(w.batched.Flush(ctx))
		w.fail(w.alone.Flush(ctx))
	}
	return w.failure()
}

func (w *writer) fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.err = cmp.Or(w.err, err)
}

func (w *writer) failure() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err
}
