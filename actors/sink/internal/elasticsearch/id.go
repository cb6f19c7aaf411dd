package elasticsearch

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"hash"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/escape"
	"github.com/sluicehq/sluice/persistence/record"
)

// docID is a document's id, sent as base64url:
//
//	12 bytes  hash of the channel's origin
//	 8 bytes  position in the channel
//	10 bytes  hash of the event; if it has no timestamp header, also of the time it was read
//
// The last part separates events at a position that is used twice, as after a restored
// backup. The layout is stored data: changing it duplicates what is retried across an upgrade.
type docID [30]byte

const (
	idPosition = 12
	idContent  = 20
)

// idMaker numbers the events of a batch.
type idMaker struct {
	agent string
	nonce string // the origin of batches that have no positions
	count uint64 // their events so far

	origin   [sha256.Size]byte
	position uint64
	content  hash.Hash
	scratch  []byte
}

func newIDMaker(agent string) idMaker {
	return idMaker{agent: agent, nonce: rand.Text(), content: sha256.New()}
}

// seek moves to the first event of a view.
func (m *idMaker) seek(batch *api.Batch, view int) {
	origin := batch.Origin
	switch {
	case origin != "" && batch.Places != nil:
		m.position = uint64(batch.Places[view])
	case batch.First >= 0:
		m.position = uint64(batch.Place(view))
	default:
		origin, m.position = m.nonce, m.count
		m.count += uint64(batch.Views[view].Count)
	}
	if origin == "" { // a caller other than the node
		origin = m.agent + "\x00" + batch.Channel
	}
	m.origin = sha256.Sum256([]byte(origin))
}

// next returns the id of record i, which is at the current position, and advances.
func (m *idMaker) next(s *record.Slab, i int) (id docID) {
	// A sum, because headers may be in another order when they are read back from disk.
	var headers uint64
	for name, value := range s.Headers(i) {
		m.scratch = append(append(append(m.scratch[:0], name...), 0), value...)
		sum := sha256.Sum256(m.scratch)
		headers += binary.BigEndian.Uint64(sum[:])
	}
	// A topic's records always have that header, and a new read time with each fetch.
	var read int64
	if _, stamped := s.Header(i, escape.TimestampHeader); !stamped {
		read = s.Time()
	}
	m.scratch = binary.BigEndian.AppendUint64(m.scratch[:0], uint64(read))
	m.scratch = binary.BigEndian.AppendUint64(m.scratch, headers)
	m.content.Reset()
	_, _ = m.content.Write(m.scratch)
	_, _ = m.content.Write(s.Body(i))
	m.scratch = m.content.Sum(m.scratch[:0])

	copy(id[:idPosition], m.origin[:])
	binary.BigEndian.PutUint64(id[idPosition:], m.position)
	copy(id[idContent:], m.scratch)
	m.position++
	return id
}
