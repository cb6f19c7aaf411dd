package link

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/plural"
)

// saveOwn copies to a new topic the committed records that the source lacks or has aborted.
func (f *failback) saveOwn(ctx context.Context, m mirror, t forkedTopic) error {
	s := f.s
	if holdsPositions(m.Topic) { // they mean nothing outside their topic
		s.note("%s went further here, and follows the source; what its sinks delivered from here stays delivered", m.Topic)
		return nil
	}
	name := fmt.Sprintf("%.230s.cut-%d", m.Topic, cmp.Or(s.export.Mirrors[m.Topic].Generation, s.export.Lineage.Current().Number-1))
	out, err := newWriter(f.local.cluster, s.Memory)
	if err != nil {
		return err
	}
	defer out.close()
	defer f.local.openBuffer(s.Memory)()
	defer f.source.openBuffer(s.Memory)()
	for n, id := range partitionsOf(m) {
		s.progress("saving the records of %s that the source lacks", id)
		to := partition.ID{Topic: name, Index: id.Index}
		saved, err := savedUpTo(ctx, f.local, to)
		if err != nil {
			return err
		}
		err = f.eachOwn(ctx, id, t.partitions[n], saved, func(r *kgo.Record) error {
			if err := f.createCutTopic(ctx, name, m.partitions); err != nil {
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
	s.note("%s: saved %s that the source lacks in topic %s", m.Topic, plural.Count(out.written, "record"), name)
	if inventory.RoleOf(m.Topic) == inventory.Schemas {
		s.note("%s: import any schemas among its saved records at the source, in mode IMPORT, or records with their ids cannot be decoded", m.Topic)
	}
	return nil
}

// eachOwn visits the committed records from an offset on that the source lacks.
func (f *failback) eachOwn(ctx context.Context, id partition.ID, p fork, from int64, visit func(*kgo.Record) error) error {
	from = max(from, p.unsharedFrom())
	local := f.local.read(id, from, p.end, readCommitted)
	source := f.source.read(id, max(from, p.sourceStart), min(p.branch, p.resume), readCommitted)
	local.skipDeleted, source.skipDeleted = true, true
	theirs := source.next(ctx)
	for ours := local.next(ctx); ours != nil; ours = local.next(ctx) {
		for theirs != nil && theirs.Offset < ours.Offset {
			theirs = source.next(ctx)
		}
		if source.err != nil {
			return atSource("fetch", source.err)
		}
		if p.lacks(ours, theirs) {
			if err := visit(ours); err != nil {
				return err
			}
		}
	}
	return local.err
}

// createCutTopic does nothing if the topic exists.
func (f *failback) createCutTopic(ctx context.Context, name string, partitions int) error {
	if _, exists := f.s.view().Topic(name); exists {
		return nil
	}
	t := controller.NewTopic{Name: name, Partitions: int32(partitions), Factor: -1, Configs: map[string]*string{
		"cleanup.policy":    new("delete"),
		"retention.ms":      new("-1"),
		"retention.bytes":   new("-1"),
		"max.message.bytes": new(strconv.Itoa(recordBytesMax)),
	}}
	return controller.FirstError(f.s.control().CreateTopics(ctx, []controller.NewTopic{t}, false))
}

// offsetHeader is the last header of a saved record.
const offsetHeader = "sluice.offset"

// savedUpTo returns the offset at which an interrupted saveOwn goes on.
func savedUpTo(ctx context.Context, local side, cut partition.ID) (int64, error) {
	if _, exists := local.known[cut.Topic]; !exists {
		return 0, nil
	}
	ends, err := local.listAll(ctx, highWatermark, []partition.ID{cut})
	if err != nil || ends[cut] == 0 {
		return 0, err
	}
	in := local.read(cut, ends[cut]-1, ends[cut], readUncommitted)
	if r := in.next(ctx); r != nil && len(r.Headers) > 0 && r.Headers[len(r.Headers)-1].Key == offsetHeader {
		last, err := strconv.ParseInt(string(r.Headers[len(r.Headers)-1].Value), 10, 64)
		return last + 1, err
	}
	return 0, cmp.Or(in.err, fmt.Errorf("topic %s holds other records; delete it", cut.Topic))
}
