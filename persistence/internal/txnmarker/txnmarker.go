// Package txnmarker encodes the control batches that end transactions.
package txnmarker

import (
	"encoding/binary"

	"github.com/sluicehq/sluice/persistence/record"
)

// The record of a control batch, in Kafka's own format: the key is a version
// and a type, the value of a marker a version and the coordinator's epoch.
const (
	Abort  = 0
	Commit = 1

	KeyBytes   = 4
	ValueBytes = 6
)

// IsCommit reports whether the control batch b is a commit marker.
func IsCommit(b record.Batch) bool {
	it := record.Iterate(b[record.HeaderSize:], b.Count())
	return it.Next() && len(it.Key()) >= KeyBytes && binary.BigEndian.Uint16(it.Key()[2:]) == Commit
}

// Append implements partitionlog.AppendMarker.
func Append(dst []byte, producer int64, epoch int16, commit bool, coordinatorEpoch int32, now int64) []byte {
	const (
		body = 1 + 1 + 1 + 1 + KeyBytes + 1 + ValueBytes + 1
		size = record.HeaderSize + 1 + body
	)
	var b [size]byte
	be := binary.BigEndian
	be.PutUint32(b[8:], size-12)
	be.PutUint32(b[12:], ^uint32(0)) // the leader epoch: -1
	b[16] = 2                        // magic
	be.PutUint16(b[21:], 1<<5|1<<4)  // control, transactional
	be.PutUint64(b[27:], uint64(now))
	be.PutUint64(b[35:], uint64(now))
	be.PutUint64(b[43:], uint64(producer))
	be.PutUint16(b[51:], uint16(epoch))
	be.PutUint32(b[53:], ^uint32(0)) // the sequence: -1
	be.PutUint32(b[57:], 1)
	r := b[record.HeaderSize:]
	r[0] = body << 1
	// Attributes and both deltas are 0; lengths are zigzag varints.
	r[4] = KeyBytes << 1
	if commit {
		r[8] = Commit
	}
	r[9] = ValueBytes << 1
	be.PutUint32(r[12:], uint32(coordinatorEpoch))
	record.SetCRC(b[:])
	return append(dst, b[:]...)
}
