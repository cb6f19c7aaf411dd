package broker

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
)

// How the messages of protocol.go look between nodes: numbers big-endian in their
// full width, texts and lists with their length in front.

var errShort = errors.New("truncated message")

// reader adds the types of these messages to binread.Reader.
type reader struct{ binread.Reader }

func newReader(b []byte) reader { return reader{binread.New(b)} }

func (r *reader) bool() bool { return r.Uint8() != 0 }

// bytes is a copy: whoever keeps it may keep it.
func (r *reader) bytes() []byte { return append([]byte(nil), r.Take(int(r.Uint32()))...) }

func (r *reader) text() string { return string(r.Take(int(r.Uint32()))) }

// count is the length of a list whose elements have min bytes at least.
func (r *reader) count(min int) int { return r.Count(uint64(r.Uint32()), min) }

func (r *reader) id() partition.ID {
	return partition.ID{Topic: r.text(), Index: int32(r.Uint32())}
}

func (r *reader) order() Order { return Order{r.Uint64(), r.Uint64()} }

func (r *reader) failure() Failure { return Failure{r.Uint8(), r.text()} }

// end is what is wrong with the message, nil when all of it was taken.
func (r *reader) end(what string) error {
	switch {
	case r.Failed():
		return fmt.Errorf("%s: %w", what, errShort)
	case r.Len() > 0:
		return fmt.Errorf("%s: %d trailing bytes", what, r.Len())
	}
	return nil
}

func appendBytes[T string | []byte](b []byte, data T) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(data))), data...)
}

func appendBool(b []byte, is bool) []byte {
	if is {
		return append(b, 1)
	}
	return append(b, 0)
}

func appendID(b []byte, id partition.ID) []byte {
	return binary.BigEndian.AppendUint32(appendBytes(b, id.Topic), uint32(id.Index))
}

func appendIDs(b []byte, ids []partition.ID) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(ids)))
	for _, id := range ids {
		b = appendID(b, id)
	}
	return b
}

const idMin = 8 // bytes of an id at least

func (r *reader) ids() (list []partition.ID) {
	for n := r.count(idMin); n > 0; n-- {
		list = append(list, r.id())
	}
	return list
}

func appendNumbers(b []byte, list []int64) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(list)))
	for _, n := range list {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	return b
}

func (r *reader) numbers() (list []int64) {
	for n := r.count(8); n > 0; n-- {
		list = append(list, int64(r.Uint64()))
	}
	return list
}

func appendOrder(b []byte, o Order) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, o.Run), o.Number)
}

func appendFailure(b []byte, f Failure) []byte { return appendBytes(append(b, f.Kind), f.Text) }

// AppendBinary is for the transport, as all that follows.
func (m Append) AppendBinary(b []byte) ([]byte, error) {
	b = appendID(appendOrder(b, m.Order), m.ID)
	b = binary.BigEndian.AppendUint32(b, uint32(m.Epoch))
	b = append(b, byte(m.Origin))
	b = binary.BigEndian.AppendUint32(b, uint32(m.CoordinatorEpoch))
	return appendBytes(b, m.Batch), nil
}

func (m *Append) UnmarshalBinary(b []byte) error {
	r := newReader(b)
	*m = Append{Order: r.order(), ID: r.id(), Epoch: int32(r.Uint32()), Origin: partition.Origin(r.Uint8()), CoordinatorEpoch: int32(r.Uint32()), Batch: r.bytes()}
	return r.end("append")
}

func (m Appended) AppendBinary(b []byte) ([]byte, error) {
	for _, n := range [...]int64{m.Base, m.LogAppendTime, m.LogStart} {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	return appendFailure(b, m.Failure), nil
}

func (m *Appended) UnmarshalBinary(b []byte) error {
	r := newReader(b)
	*m = Appended{int64(r.Uint64()), int64(r.Uint64()), int64(r.Uint64()), r.failure()}
	return r.end("appended")
}

func (m Fed) AppendBinary(b []byte) ([]byte, error) {
	b = appendID(appendOrder(b, m.Order), m.ID)
	b = binary.BigEndian.AppendUint32(b, uint32(m.Epoch))
	return binary.BigEndian.AppendUint64(b, uint64(m.Feeder)), nil
}

func (m *Fed) UnmarshalBinary(b []byte) error {
	r := newReader(b)
	*m = Fed{r.order(), r.id(), int32(r.Uint32()), int64(r.Uint64())}
	return r.end("fed")
}

func (m FedTo) AppendBinary(b []byte) ([]byte, error) {
	return appendFailure(binary.BigEndian.AppendUint64(b, uint64(m.Position)), m.Failure), nil
}

func (m *FedTo) UnmarshalBinary(b []byte) error {
	r := newReader(b)
	*m = FedTo{int64(r.Uint64()), r.failure()}
	return r.end("last sequence")
}

func (m AddToTxn) AppendBinary(b []byte) ([]byte, error) {
	b = appendBytes(b, m.TransactionalID)
	b = binary.BigEndian.AppendUint64(b, uint64(m.ProducerID))
	b = binary.BigEndian.AppendUint16(b, uint16(m.ProducerEpoch))
	b = binary.BigEndian.AppendUint16(b, uint16(m.Version))
	return appendIDs(appendBool(appendBool(b, m.VerifyOnly), m.Wait), m.Partitions), nil
}

func (m *AddToTxn) UnmarshalBinary(b []byte) error {
	r := newReader(b)
	*m = AddToTxn{r.text(), int64(r.Uint64()), int16(r.Uint16()), int16(r.Uint16()), r.bool(), r.bool(), r.ids()}
	return r.end("add to transaction")
}

func (m AddedToTxn) AppendBinary(b []byte) ([]byte, error) {
	b = binary.BigEndian.AppendUint32(b, uint32(len(m.Codes)))
	for _, c := range m.Codes {
		b = binary.BigEndian.AppendUint16(b, uint16(c))
	}
	return b, nil
}

func (m *AddedToTxn) UnmarshalBinary(b []byte) error {
	r := newReader(b)
	m.Codes = nil
	for n := r.count(2); n > 0; n-- {
		m.Codes = append(m.Codes, int16(r.Uint16()))
	}
	return r.end("added to a transaction")
}

func (m Coordinate) AppendBinary(b []byte) ([]byte, error) {
	b = appendBytes(b, m.Group)
	b = binary.BigEndian.AppendUint16(b, uint16(m.Key))
	b = binary.BigEndian.AppendUint16(b, uint16(m.Version))
	return appendBytes(b, m.Body), nil
}

func (m *Coordinate) UnmarshalBinary(b []byte) error {
	r := newReader(b)
	*m = Coordinate{r.text(), int16(r.Uint16()), int16(r.Uint16()), r.bytes()}
	return r.end("coordinate")
}

func (m Coordinated) AppendBinary(b []byte) ([]byte, error) { return appendBytes(b, m.Body), nil }

func (m *Coordinated) UnmarshalBinary(b []byte) error {
	r := newReader(b)
	*m = Coordinated{r.bytes()}
	return r.end("coordinated")
}

// AppendBinary puts GapsFrom at the end of From, which is then twice as long as IDs.
func (m Ends) AppendBinary(b []byte) ([]byte, error) {
	if m.From == nil {
		m.From = slices.Repeat([]int64{math.MaxInt64}, len(m.GapsFrom))
	}
	return appendNumbers(appendIDs(b, m.IDs), slices.Concat(m.From, m.GapsFrom)), nil
}

func (m *Ends) UnmarshalBinary(b []byte) error {
	r := newReader(b)
	*m = Ends{IDs: r.ids(), From: r.numbers()}
	if n := len(m.IDs); n > 0 && len(m.From) == 2*n {
		m.From, m.GapsFrom = m.From[:n], m.From[n:]
	}
	return r.end("ends")
}

func (m EndsAt) AppendBinary(b []byte) ([]byte, error) {
	b = appendNumbers(appendNumbers(b, m.Offsets), m.Times)
	for _, gaps := range m.Gaps {
		b = appendBytes(b, gaps.Append(nil))
	}
	return b, nil
}

func (m *EndsAt) UnmarshalBinary(b []byte) error {
	r := newReader(b)
	*m = EndsAt{Offsets: r.numbers(), Times: r.numbers()}
	if r.Len() > 0 {
		for range m.Offsets {
			gaps, err := offsetgap.Parse(r.bytes())
			if err != nil {
				return fmt.Errorf("end offsets: %w", err)
			}
			m.Gaps = append(m.Gaps, gaps)
		}
	}
	return r.end("end offsets")
}

func (m Elect) AppendBinary(b []byte) ([]byte, error) {
	b = binary.BigEndian.AppendUint32(appendID(b, m.ID), uint32(m.Epoch))
	return binary.BigEndian.AppendUint32(b, uint32(m.To)), nil
}

func (m *Elect) UnmarshalBinary(b []byte) error {
	r := newReader(b)
	*m = Elect{r.id(), int32(r.Uint32()), int32(r.Uint32())}
	return r.end("elect")
}

func (m Elected) AppendBinary(b []byte) ([]byte, error) { return appendFailure(b, m.Failure), nil }

func (m *Elected) UnmarshalBinary(b []byte) error {
	r := newReader(b)
	*m = Elected{r.failure()}
	return r.end("elected")
}

const leadMin = 16 + 4 + 4 + 4

func (m LeaderNews) AppendBinary(b []byte) ([]byte, error) {
	b = binary.BigEndian.AppendUint32(b, uint32(m.Node))
	b = binary.BigEndian.AppendUint64(b, m.Run)
	b = binary.BigEndian.AppendUint64(b, m.Version)
	b = appendBool(b, m.All)
	b = binary.BigEndian.AppendUint32(b, uint32(len(m.Leads)))
	for _, l := range m.Leads {
		b = append(b, l.Topic[:]...)
		b = binary.BigEndian.AppendUint32(b, uint32(l.Index))
		b = binary.BigEndian.AppendUint32(b, uint32(l.Epoch))
		b = binary.BigEndian.AppendUint32(b, uint32(len(l.InSync)))
		for _, n := range l.InSync {
			b = binary.BigEndian.AppendUint32(b, uint32(n))
		}
	}
	return b, nil
}

func (m *LeaderNews) UnmarshalBinary(b []byte) error {
	r := newReader(b)
	*m = LeaderNews{Node: int32(r.Uint32()), Run: r.Uint64(), Version: r.Uint64(), All: r.bool()}
	for n := r.count(leadMin); n > 0; n-- {
		var l Lead
		copy(l.Topic[:], r.Take(len(l.Topic)))
		l.Index, l.Epoch = int32(r.Uint32()), int32(r.Uint32())
		for k := r.count(4); k > 0; k-- {
			l.InSync = append(l.InSync, int32(r.Uint32()))
		}
		m.Leads = append(m.Leads, l)
	}
	return r.end("leader update")
}

func (m WantNews) AppendBinary(b []byte) ([]byte, error) {
	return binary.BigEndian.AppendUint32(b, uint32(m.Node)), nil
}

func (m *WantNews) UnmarshalBinary(b []byte) error {
	r := newReader(b)
	*m = WantNews{int32(r.Uint32())}
	return r.end("leader update request")
}

func (m ForgetShare) AppendBinary(b []byte) ([]byte, error) { return appendBytes(b, m.Group), nil }

func (m *ForgetShare) UnmarshalBinary(b []byte) error {
	r := newReader(b)
	*m = ForgetShare{r.text()}
	return r.end("forget a share group")
}
