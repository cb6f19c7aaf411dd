package record

import (
	"encoding/binary"
)

// BlankMax is how many offsets a batch can have.
const BlankMax = 1 << 31

// Blank is a RecordBatch v2 without records that takes the offsets from base up to
// end, BlankMax of them at most.
func Blank(base, end Offset, epoch int32) Batch {
	b := make(Batch, HeaderSize)
	be := binary.BigEndian
	be.PutUint64(b, uint64(base))
	be.PutUint32(b[8:], HeaderSize-12)
	be.PutUint32(b[12:], uint32(epoch))
	b[16] = 2 // magic
	be.PutUint32(b[23:], uint32(end-base-1))
	for i := 27; i < 57; i++ {
		b[i] = 0xff // no times, no producer
	}
	SetCRC(b)
	return b
}

// Blank says whether b was made by Blank.
func (b Batch) Blank() bool {
	return len(b) == HeaderSize && b.Count() == 0 && b.Attributes() == 0 && b.ProducerID() == -1 && b.BaseTimestamp() == -1 && b.MaxTimestamp() == -1
}
