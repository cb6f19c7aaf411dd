package kafka

import (
	"errors"
	"fmt"
	"net"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/record"
)

// refusedBatch is why a batch is refused, with the code that the client gets.
type refusedBatch struct {
	code *kerr.Error
	why  string
}

func (e *refusedBatch) Error() string { return e.why }
func (e *refusedBatch) Unwrap() error { return e.code }

// prepare validates the batch of w and gives it the topic's compression. flush
// is called before a wait for memory that the request's earlier batches may hold.
func (p *produce) prepare(w *producer.Write, flush func()) error {
	h, b := p.handler, record.Batch(w.Batch)
	if err := checkBatch(b, p.request.version); err != nil {
		return err
	}
	ref, err := h.catalog.Partition(w.ID)
	if err != nil {
		return fmt.Errorf("produce to %s: %w", w.ID, err)
	}
	config := ref.Config()
	// A transaction is safe: its coordinator knows whose id it is.
	if id := b.ProducerID(); 0 <= id && id < config.AmbiguousProducerIDs && !b.Transactional() {
		why := fmt.Sprintf("producer id %d may also be another's, from the source of this promoted topic or from this cluster; restart the producer", id)
		return &refusedBatch{kerr.PolicyViolation, why}
	}
	if len(b) > config.MaxMessageBytes {
		return fmt.Errorf("%w: %d bytes, %d are allowed", partition.ErrTooLarge, len(b), config.MaxMessageBytes)
	}
	rewrite := config.Compression.Rewrites(b)
	if h.skipValidation && !rewrite && !config.Schemas.On() {
		return nil
	}
	sum, err := validateFor(w.ID.Topic, b, &config, h.schemas)
	if err != nil {
		h.memory.invalid.Add(1)
		return err
	}
	// Retention, time lookups and the timestamp limits trust the header.
	if !config.LogAppendTime {
		record.SetCreateTime(b, sum.MaxTimestamp)
	}
	if !rewrite {
		return nil
	}
	return p.recompress(w, &config, sum.Bytes, flush)
}

// crcFrom is the first byte of a batch that its CRC covers.
const crcFrom = 21

// headerFault is err, of Validate, as the client is to see it. A batch that
// arrived as it was sent is INVALID_RECORD: sending it again would not help.
func headerFault(b record.Batch, err error) error {
	if len(b) >= record.HeaderSize && b.Size() == len(b) && b.Magic() == 2 &&
		checksum.Of(b[crcFrom:]) == b.CRC() {
		return &refusedBatch{kerr.InvalidRecord, err.Error()}
	}
	return err
}

// validate checks every record of b. A broken batch is INVALID_RECORD rather
// than CORRUPT_MESSAGE, which producers would retry until they time out.
func validate(b record.Batch, config *partition.Config, ids schemaCheck) (record.Summary, error) {
	sum, err := b.ScanPrefixes(ids.keys, ids.values)
	switch most := config.MaxDecompressedRecord; {
	case errors.Is(err, record.ErrTooLarge):
		return sum, &refusedBatch{kerr.MessageTooLarge, err.Error() + "; send smaller batches"}
	case err != nil:
		return sum, &refusedBatch{kerr.InvalidRecord, err.Error()}
	case b.Codec() != record.None && most > 0 && sum.LargestRecord > most:
		why := fmt.Sprintf("a record decompresses to %d bytes, max.decompressed.message.bytes is %d", sum.LargestRecord, most)
		return sum, &refusedBatch{kerr.InvalidRecord, why}
	}
	return sum, nil
}

// recompress replaces the batch of w, whose records are plain bytes long. The
// new one is charged until the partition is done with it.
func (p *produce) recompress(w *producer.Write, config *partition.Config, plain int, flush func()) error {
	c := p.request.conn
	// No codec grows its input by more than a sixth.
	room := min(config.MaxMessageBytes, record.HeaderSize+plain+plain/5+256)
	lease := p.handler.memory.recompressed.Lease()
	if !lease.Try(int64(room)) {
		flush()
		if !lease.Wait(int64(room), c.gone) {
			return net.ErrClosed
		}
	}
	buf := record.GetBuffer(room)
	free := func() {
		record.PutBuffer(buf)
		lease.Release()
	}
	out, err := config.Compression.Rewrite(buf, w.Batch, room)
	if err != nil {
		free()
		return err
	}
	done := w.Done
	w.Batch, w.Done = out, func(a partition.Appended) {
		free()
		done(a)
	}
	return nil
}
