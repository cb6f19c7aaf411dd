package controller

import (
	"iter"
	"slices"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

// Snapshot returns the batches that take the place of a metadata log with the result i.
func (i *Image) Snapshot(now time.Time) ([]record.Batch, error) {
	parts, err := i.snapshot(now.UnixMilli())
	batches := make([]record.Batch, len(parts))
	for n, part := range parts {
		batches[n] = part
	}
	return batches, err
}

// lostProducers is how many producer ids Salvage skips: the lost changes may have given them out.
const lostProducers = 1000 * producerBlock

// Salvage builds the image of a metadata log in which batches are missing. Unlike Replay, it also takes
// what is left of a leading snapshot. base is an earlier image of that log, or nil.
func Salvage(base *Image, batches iter.Seq2[record.Batch, error]) (*Image, error) {
	r, leading := newReplay(), base == nil
	if base != nil {
		r.now = newEdit(base)
	}
	for b, err := range batches {
		if err != nil {
			return nil, err
		}
		if b.Count() == 0 || base != nil && b.LastOffset() < base.Epoch {
			continue
		}
		list, err := decode(b)
		if err != nil {
			return nil, err
		}
		if leading = leading && len(list) > 0 && list[0].Snapshot != nil; leading {
			for _, c := range list[1:] {
				r.now.apply(c)
			}
		}
		if err := r.add(b); err != nil {
			return nil, err
		}
	}
	image := r.now.image
	if image.producers > 0 {
		image.producers += lostProducers
	}
	image.Brokers = slices.Clone(image.Brokers)
	for n := range image.Brokers {
		image.Brokers[n].Sequence = 0 // a repair restarts the count, which must not make the store look stale
	}
	return image, nil
}

// NoteTopicNames adds the topics that a batch of the metadata creates to names.
func NoteTopicNames(names map[TopicID]string, b record.Batch) error {
	list, err := decode(b)
	for _, c := range list {
		if c.Topic != nil {
			names[c.Topic.ID] = c.Topic.Name
		}
	}
	return err
}
