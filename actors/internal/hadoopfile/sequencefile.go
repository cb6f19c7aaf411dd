package hadoopfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// SequenceFileMagic begins a SequenceFile of version 6, the only one written since 2007.
const SequenceFileMagic = "SEQ\x06"

const (
	longWritable  = "org.apache.hadoop.io.LongWritable"
	bytesWritable = "org.apache.hadoop.io.BytesWritable"
	textWritable  = "org.apache.hadoop.io.Text"
	syncEscape    = "\xff\xff\xff\xff"
)

// Entry is a record of a SequenceFile.
type Entry struct {
	Key    int64
	HasKey bool   // the file's keys are LongWritable; those of other classes are dropped
	Value  []byte // valid until the next call of Next
}

// SequenceFile reads a SequenceFile whose values are BytesWritable or Text.
type SequenceFile struct {
	source         *bufio.Reader
	longKeys, text bool
	codec          Codec // nil: not compressed
	blocks         bool  // blocks are compressed, not single values
	sync           []byte
	buf            []byte
	decoder        resetter // of the last column or value, if it can be used again

	left                                   int // records in the current block
	keyLengths, keys, valueLengths, values bytes.Buffer
}

// OpenSequenceFile reads the header.
func OpenSequenceFile(r io.Reader) (*SequenceFile, error) {
	f := &SequenceFile{source: bufio.NewReaderSize(r, 64<<10)}
	if err := f.readHeader(); err != nil {
		return nil, fmt.Errorf("SequenceFile header: %w", truncated(err))
	}
	return f, nil
}

func (f *SequenceFile) readHeader() error {
	if magic, err := readBytes(nil, f.source, len(SequenceFileMagic)); err != nil || string(magic) != SequenceFileMagic {
		return errors.Join(errors.New("not a SequenceFile of version 6"), err)
	}
	keyClass, err := readText(f.source)
	if err != nil {
		return err
	}
	valueClass, err := readText(f.source)
	if err != nil {
		return err
	}
	f.longKeys, f.text = string(keyClass) == longWritable, string(valueClass) == textWritable
	if !f.text && string(valueClass) != bytesWritable {
		return fmt.Errorf("values are %.100q; only BytesWritable and Text can be read", valueClass)
	}
	flags, err := readBytes(nil, f.source, 2)
	if err != nil {
		return err
	}
	if flags[0] != 0 {
		class, err := readText(f.source)
		if err != nil {
			return err
		}
		if f.codec, err = codecOfClass(string(class)); err != nil {
			return err
		}
		f.blocks = flags[1] != 0
	}
	metadata, err := readLength(f.source)
	for i := 0; i < 2*metadata && err == nil; i++ {
		_, err = readText(f.source)
	}
	if err == nil {
		f.sync, err = readBytes(nil, f.source, 16)
	}
	return err
}

// Next returns the next record, or io.EOF after the last.
func (f *SequenceFile) Next() (Entry, error) {
	for f.left == 0 {
		if err := f.skipSyncMarkers(); err != nil {
			return Entry{}, err
		}
		if !f.blocks {
			e, err := f.readRecord()
			return e, truncated(err)
		}
		if err := f.readBlock(); err != nil {
			return Entry{}, truncated(err)
		}
	}
	f.left--
	key, err := takeField(&f.keyLengths, &f.keys)
	if err != nil {
		return Entry{}, err
	}
	value, err := takeField(&f.valueLengths, &f.values)
	if err != nil {
		return Entry{}, err
	}
	return f.entry(key, value)
}

// skipSyncMarkers returns io.EOF if nothing follows them.
func (f *SequenceFile) skipSyncMarkers() error {
	for {
		next, err := f.source.Peek(len(syncEscape) + len(f.sync))
		switch {
		case len(next) == 0:
			return err
		case !bytes.HasPrefix(next, []byte(syncEscape)):
			return nil
		case err != nil:
			return truncated(err)
		case !bytes.HasSuffix(next, f.sync):
			return errors.New("wrong sync marker: the file is damaged")
		}
		_, _ = f.source.Discard(len(next)) // it is buffered
	}
}

func (f *SequenceFile) readRecord() (Entry, error) {
	size, err := readLength(f.source)
	if err != nil {
		return Entry{}, err
	}
	keySize, err := readLength(f.source)
	if err != nil {
		return Entry{}, err
	}
	if keySize > size {
		return Entry{}, errors.New("a key is longer than its record: the file is damaged")
	}
	if f.buf, err = readBytes(f.buf, f.source, size); err != nil {
		return Entry{}, err
	}
	key, value := f.buf[:keySize], f.buf[keySize:]
	if f.codec != nil {
		if err := f.decompress(&f.values, value); err != nil {
			return Entry{}, err
		}
		value = f.values.Bytes()
	}
	return f.entry(key, value)
}

func (f *SequenceFile) readBlock() error {
	count, err := readVarLength(f.source)
	if err != nil {
		return err
	}
	for _, column := range []*bytes.Buffer{&f.keyLengths, &f.keys, &f.valueLengths, &f.values} {
		packed, err := readText(f.source)
		if err != nil {
			return err
		}
		if err := f.decompress(column, packed); err != nil {
			return err
		}
	}
	f.left = count
	return nil
}

type resetter interface {
	io.Reader
	Reset(io.Reader) error
}

// open reuses the decoder, whose window costs far more than a small block. None needs a Close.
func (f *SequenceFile) open(packed io.Reader) (io.Reader, error) {
	if f.decoder != nil {
		return f.decoder, f.decoder.Reset(packed)
	}
	plain, err := f.codec(packed)
	if err == nil {
		f.decoder, _ = plain.(resetter)
	}
	return plain, err
}

func (f *SequenceFile) decompress(dst *bytes.Buffer, packed []byte) error {
	plain, err := f.open(bytes.NewReader(packed))
	if err != nil {
		return err
	}
	dst.Reset()
	n, err := dst.ReadFrom(io.LimitReader(plain, maxBlock+1))
	if err == nil {
		_, err = checkLength(n)
	}
	return err
}

func (f *SequenceFile) entry(key, value []byte) (e Entry, err error) {
	if f.longKeys && len(key) == 8 {
		e.Key, e.HasKey = int64(binary.BigEndian.Uint64(key)), true
	}
	rest, size := bytes.NewBuffer(value), 0
	if f.text {
		size, err = readVarLength(rest)
	} else {
		size, err = readLength(rest)
	}
	if err != nil || size != rest.Len() {
		return Entry{}, errors.New("a value has the wrong length: the file is damaged")
	}
	e.Value = rest.Bytes()
	return e, nil
}

// takeField takes the next key or value of a block.
func takeField(lengths, data *bytes.Buffer) ([]byte, error) {
	n, err := readVarLength(lengths)
	if err != nil || n > data.Len() {
		return nil, errors.New("a block has fewer records than it says: the file is damaged")
	}
	return data.Next(n), nil
}

// readText reads bytes that a variable-length integer precedes.
func readText(r *bufio.Reader) ([]byte, error) {
	n, err := readVarLength(r)
	if err != nil {
		return nil, err
	}
	return readBytes(nil, r, n)
}

// readVarLength reads a length in the encoding of Hadoop's WritableUtils: one byte for
// -112 to 127, else a byte for the sign and size, and then big-endian bytes.
func readVarLength(r io.ByteReader) (int, error) {
	first, err := r.ReadByte()
	if err != nil {
		return 0, err
	}
	n := int64(int8(first))
	if size := -112 - n; size >= 1 && size <= 8 {
		for n = 0; size > 0; size-- {
			b, err := r.ReadByte()
			if err != nil {
				return 0, truncated(err)
			}
			n = n<<8 | int64(b)
		}
	}
	return checkLength(n)
}
