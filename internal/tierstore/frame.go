package tierstore

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/persistence/record"
)

// A frame is a payload, a byte of flags and a checksum. All that is stored consists of frames.
const (
	frameOverhead = 5
	frameVersion  = 1 << 4
	flagZstd      = 1
	flagSealed    = 2

	// maxDocumentBytes bounds a JSON document, and what any frame decompresses to.
	maxDocumentBytes = 256 << 20
)

// ErrDamaged matches the error for a file that is not what was written.
var ErrDamaged = errors.New("damaged")

var decompress = compression.SharedZstdDecoder(compression.ZstdLimits{Bytes: maxDocumentBytes, Concurrency: 4})

// framer makes and reads the frames of one file.
type framer struct {
	label  string // unique to the file
	cipher Cipher
}

// context is covered by the checksum and the cipher, so that a frame is valid only in its place.
func (f framer) context(position int64, flags byte) []byte {
	return append(binary.BigEndian.AppendUint64([]byte(f.label), uint64(position)), flags)
}

func frameSum(place, payload []byte) uint32 {
	return checksum.Update(checksum.Of(place), payload)
}

// seal turns file[at:] into a frame.
func (f framer) seal(file []byte, at int, compress bool) []byte {
	flags, size := byte(frameVersion), len(file)-at
	if compress && size <= maxDocumentBytes {
		packed := compression.TierZstd(record.GetBuffer(size), file[at:])
		if len(packed) < size {
			file, flags = append(file[:at], packed...), flags|flagZstd
		}
		record.PutBuffer(packed)
	}
	if f.cipher != nil {
		flags |= flagSealed
		plain := append(record.GetBuffer(size), file[at:]...)
		file = f.cipher.Seal(file[:at], plain, f.context(int64(at), flags))
		record.PutBuffer(plain)
	}
	sum := frameSum(f.context(int64(at), flags), file[at:])
	return binary.BigEndian.AppendUint32(append(file, flags), sum)
}

// open returns the payload of a frame, of about size bytes. It takes over frame's buffer.
func (f framer) open(frame []byte, position int64, size int) (payload []byte, err error) {
	n := len(frame) - frameOverhead
	if n < 0 {
		return nil, fmt.Errorf("%w: truncated", ErrDamaged)
	}
	payload, flags := frame[:n], frame[n]
	place := f.context(position, flags)
	switch {
	case frameSum(place, payload) != binary.BigEndian.Uint32(frame[n+1:]):
		return nil, fmt.Errorf("%w: checksum mismatch in the frame at byte %d", ErrDamaged, position)
	case flags&^(flagZstd|flagSealed) != frameVersion:
		return nil, fmt.Errorf("unknown format %#x: upgrade this node", flags)
	case (flags&flagSealed != 0) != (f.cipher != nil):
		return nil, fmt.Errorf("%w: its encryption is not the cluster's", ErrDamaged)
	}
	if f.cipher != nil {
		defer record.PutBuffer(payload)
		payload, err = f.cipher.Open(record.GetBuffer(n), payload, place)
	}
	if err == nil && flags&flagZstd != 0 {
		defer record.PutBuffer(payload)
		payload, err = decompress(record.GetBuffer(size), payload)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: frame at byte %d: %w", ErrDamaged, position, err)
	}
	return payload, nil
}

// appendDocument appends v as a frame of JSON.
func (f framer) appendDocument(file []byte, v any) ([]byte, error) {
	text, err := json.Marshal(v)
	if len(text) > maxDocumentBytes/2 {
		err = fmt.Errorf("%s would have %d bytes of JSON; the limit is %d", f.label, len(text), maxDocumentBytes/2)
	}
	if err != nil {
		return file, err
	}
	return f.seal(append(file, text...), len(file), true), nil
}

func (f framer) openDocument(frame []byte, position int64, v any) error {
	text, err := f.open(frame, position, 0)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, v); err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return nil
}

// PutDocument stores v as checksummed JSON. cipher may be nil.
func (t *Tier) PutDocument(ctx context.Context, name string, cipher Cipher, v any) error {
	data, err := framer{name, cipher}.appendDocument(nil, v)
	if err != nil {
		return err
	}
	return t.put(ctx, name, data)
}

// GetDocument reads what PutDocument has stored.
func (t *Tier) GetDocument(ctx context.Context, name string, cipher Cipher, v any) error {
	data, err := t.readAll(ctx, name)
	if err != nil {
		return err
	}
	if err := (framer{name, cipher}).openDocument(data, 0, v); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}
