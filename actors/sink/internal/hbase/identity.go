package hbase

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strconv"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/client/hbase"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/record"
)

// event is a record with an identity that is the same in every delivery of it. Row keys
// and nonces derive from the identity, so a retry overwrites and does not add.
type event struct {
	slab  *record.Slab
	index int
	identity
	dead bool // it became a dead letter
}

func (e *event) body() []byte { return e.slab.Body(e.index) }

// identity tells an event from all others, also from those of other agents. The time
// and the checksum keep it unique when positions repeat: after a channel was recreated,
// or a data directory restored or copied.
type identity struct {
	writer   writerID
	position int64
	readMs   int64 // when the source read the event
	checksum uint32
}

// writerID is random letters and digits.
type writerID [10]byte

func newWriterID() writerID { return writerID([]byte(rand.Text())) }

// digest is 32 bytes that look random. Changing it would duplicate the rows of events
// that are retried across an upgrade.
func (id *identity) digest() [sha256.Size]byte {
	b := append(make([]byte, 0, 32), id.writer[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(id.position))
	b = binary.BigEndian.AppendUint64(b, uint64(id.readMs))
	return sha256.Sum256(binary.BigEndian.AppendUint32(b, id.checksum))
}

func (id *identity) nonce() hbase.Nonce {
	digest := id.digest()
	return hbase.Nonce(binary.BigEndian.Uint64(digest[24:]) | 1) // 0 means none
}

// writerKey is the writerID of a durable channel's events in the sink's state.
const writerKey = "hbase.writer"

// identifier gives events their identities.
type identifier struct {
	env    api.Env
	writer writerID
	events []event

	// A memory channel has no positions, so events are numbered here. Those of a failed
	// delivery keep their numbers if they come again in the same order.
	next        int64
	undelivered []identity
}

// identify returns the events of batch, valid until the next call.
func (f *identifier) identify(ctx context.Context, batch *api.Batch) ([]event, error) {
	if err := f.loadWriter(ctx, batch.First >= 0); err != nil {
		return nil, err
	}
	f.events = f.events[:0]
	for v, view := range batch.Views {
		first := int64(batch.Place(v))
		for n := range view.Count {
			e := event{slab: view.Slab, index: view.First + n}
			e.identity = identity{f.writer, first + int64(n), f.timeOf(&e), checksum.Of(e.body())}
			if first < 0 {
				f.number(len(f.events), &e.identity)
			}
			f.events = append(f.events, e)
		}
	}
	return f.events, nil
}

// timeOf returns a time of e that is the same in every delivery. A topic channel reads its
// records again for each, but gives them a timestamp header.
func (f *identifier) timeOf(e *event) int64 {
	if !f.env.Portable {
		return e.slab.Time()
	}
	header, _ := e.slab.Header(e.index, "timestamp")
	ms, _ := strconv.ParseInt(string(header), 10, 64)
	return ms
}

// number sets the position of event n of a batch from a memory channel.
func (f *identifier) number(n int, id *identity) {
	if n < len(f.undelivered) {
		if id.position = f.undelivered[n].position; *id == f.undelivered[n] {
			return
		}
	}
	id.position = f.next
	f.next++
	f.undelivered = append(f.undelivered[:n], *id)
}

// delivered says that the events of the last batch will not come again in this run.
func (f *identifier) delivered() {
	rest := f.undelivered[min(len(f.events), len(f.undelivered)):]
	f.undelivered = append(f.undelivered[:0], rest...)
}

// loadWriter sets the writerID: for a durable channel the same in every run, else a new one.
func (f *identifier) loadWriter(ctx context.Context, durable bool) error {
	switch kept := f.env.State[writerKey]; {
	case f.writer != writerID{}:
	case !durable:
		f.writer = newWriterID()
	case len(kept) == len(f.writer):
		f.writer = writerID(kept)
	default:
		writer := newWriterID()
		if err := f.env.Keep(ctx, api.State{writerKey: writer[:]}); err != nil {
			return fmt.Errorf("save the state of sink %s: %w", f.env.Name, err)
		}
		f.writer = writer
	}
	return nil
}
