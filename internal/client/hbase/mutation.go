package hbase

import (
	"errors"
	"fmt"
	"math"

	"github.com/sluicehq/sluice/internal/encoding/pb"
)

const (
	maxRowBytes = math.MaxInt16
	// maxMutationBytes keeps a request below hbase.ipc.max.request.size (256 MiB), beyond
	// which a server closes the connection.
	maxMutationBytes = 128 << 20
	// cellOverhead is what HBase counts for a cell besides its row, family, qualifier and value.
	cellOverhead = 24
)

// Mutation is a put or an increment of one row.
type Mutation struct {
	Row   []byte
	Cells []Cell
	// Nonce, unless it is zero, makes this an increment: each value is an amount of eight
	// bytes, big-endian. A region server applies the same Nonce once while it remembers it.
	Nonce Nonce
}

// Cell is a column of the client's family.
type Cell struct{ Qualifier, Value []byte }

// Nonce identifies an increment. It must be unique among all writers, so derive it from
// something random.
type Nonce uint64

// nonceGroup scopes the nonces of every Client; Java's clients each pick a random one.
const nonceGroup = 0x736c75696365

func (m *Mutation) size() int {
	n := 0
	for _, cell := range m.Cells {
		n += cellOverhead + len(m.Row) + len(cell.Qualifier) + len(cell.Value)
	}
	return n
}

// Check says why HBase can never take m.
func (c *Config) Check(m *Mutation) error {
	switch {
	case len(m.Row) == 0:
		return errors.New("the row key is empty")
	case len(m.Row) > maxRowBytes:
		return fmt.Errorf("the row key has %d bytes; HBase's limit is %d", len(m.Row), maxRowBytes)
	case len(m.Cells) == 0:
		return errors.New("the row has no column")
	case m.size() > maxMutationBytes:
		return fmt.Errorf("the row has %d bytes; the limit is %d MiB", m.size(), maxMutationBytes>>20)
	}
	for _, cell := range m.Cells {
		n := cellOverhead + len(m.Row) + len(c.Family) + len(cell.Qualifier) + len(cell.Value)
		if c.MaxCellBytes > 0 && n > c.MaxCellBytes {
			return fmt.Errorf("a cell has %d bytes; hbase.client.keyvalue.maxsize is %d", n, c.MaxCellBytes)
		}
	}
	return nil
}

// encoder encodes mutations, reusing its buffers.
type encoder struct {
	cell, column, mutation, action, region, request pb.Builder
}

// encode returns a MutationProto that is valid until the next call.
func (e *encoder) encode(m *Mutation, config *Config) pb.Builder {
	const increment, put, skipWAL = 1, 2, 1
	e.column = e.column[:0].String(1, config.Family)
	for _, cell := range m.Cells {
		e.cell = e.cell[:0].Bytes(1, cell.Qualifier).Bytes(2, cell.Value)
		e.column = e.column.Message(2, e.cell)
	}
	e.mutation = e.mutation[:0].Bytes(1, m.Row).Message(3, e.column)
	if m.Nonce != 0 {
		e.mutation = e.mutation.Uint(2, increment).Uint(9, uint64(m.Nonce))
	} else {
		e.mutation = e.mutation.Uint(2, put)
	}
	if config.SkipWAL {
		e.mutation = e.mutation.Uint(6, skipWAL)
	}
	return e.mutation
}
