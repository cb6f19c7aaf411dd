package flumelog

import (
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/pb"
)

const (
	version     = 3
	fill        = 0x80      // Flume preallocates a log with it, 1 MiB at a time
	logMax      = 1 << 31   // offsets are Java ints
	windowBytes = 128 << 10 // read at once
)

// logFile is one log-N with its log-N.meta.
type logFile struct {
	id    uint32
	path  string
	size  int64
	marks [2]mark // of the last checkpoint, and of the one before

	keyAlias, cipherName string
	iv                   []byte
	block                cipher.Block // nil: not encrypted

	file     *os.File // nil until it is read
	window   []byte
	windowAt int64
}

// mark says that the records after the checkpoint with this write order id begin at
// position or later.
type mark struct{ position, order int64 }

func (l *logFile) readMeta() error {
	var data []byte
	var err error
	for _, suffix := range []string{".meta", ".meta.tmp", ".meta.old"} { // a rename may have been interrupted
		if data, err = readSmall(l.path + suffix); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return damaged(l.path+".meta", 0, "the file is missing; logs of Flume 1.2 and earlier have none, and are not supported")
	} else if err != nil {
		return err
	}
	m, _, err := pb.ParseDelimited(data)
	if err != nil || m.Uint(1) != version || m.Uint(2) != uint64(l.id) {
		return damaged(l.path+".meta", 0, "not the metadata of log %d in format %d", l.id, version)
	}
	l.marks = [2]mark{{m.Int(3), m.Int(4)}, {m.Int(6), m.Int(7)}}
	if m.Has(5) {
		e := m.Message(5)
		if l.cipherName, l.keyAlias, l.iv = e.String(1), e.String(2), e.Bytes(3); m.Err() != nil || l.keyAlias == "" {
			return damaged(l.path+".meta", 0, "invalid encryption parameters")
		}
	}
	return nil
}

// unlock prepares the decryption of an encrypted log.
func (l *logFile) unlock(key func(alias string) ([]byte, error)) error {
	switch name := strings.ToUpper(l.cipherName); {
	case l.keyAlias == "":
		return nil
	case name != "AESCTRNOPADDING" && !strings.HasSuffix(name, ".AESCTRNOPADDINGPROVIDER") || len(l.iv) != aes.BlockSize:
		return fmt.Errorf("%s is encrypted with %q, and only AESCTRNOPADDING is supported: let Flume deliver these events", l.path, l.cipherName)
	case key == nil:
		return fmt.Errorf("%s is encrypted with key %q: give the channel the encryption.* properties that it had in Flume", l.path, l.keyAlias)
	}
	secret, err := key(l.keyAlias)
	if err == nil {
		l.block, err = aes.NewCipher(secret)
	}
	if err != nil {
		return fmt.Errorf("%s is encrypted with key %q: %w", l.path, l.keyAlias, err)
	}
	return nil
}

// decrypt returns a record's plaintext, or a prefix of it. Flume restarts the key stream for
// each record.
func (l *logFile) decrypt(b []byte) []byte {
	if l.block == nil {
		return b
	}
	plain := make([]byte, len(b))
	cipher.NewCTR(l.block, l.iv).XORKeyStream(plain, b)
	return plain
}

// replayFrom is an offset before which no record is newer than the checkpoint.
func (l *logFile) replayFrom(order int64) int64 {
	for _, m := range l.marks {
		if m.position > 0 && m.order <= order {
			return m.position
		}
	}
	return 0
}

// read returns n bytes at offset, or fewer at the end. They are valid until the next read.
func (l *logFile) read(offset, n int64) (b []byte, err error) {
	if n = min(n, l.size-offset); n <= 0 {
		return nil, nil
	}
	if at := offset - l.windowAt; at >= 0 && at+n <= int64(len(l.window)) {
		return l.window[at : at+n], nil
	}
	if l.file == nil {
		if l.file, err = openRegular(l.path); err != nil {
			return nil, err
		}
	}
	if n > windowBytes { // not kept, so that memory does not grow with the open logs
		b = make([]byte, n)
		_, err = l.file.ReadAt(b, offset)
	} else {
		size := min(windowBytes, l.size-offset)
		l.window, l.windowAt = slices.Grow(l.window[:0], int(size))[:size], offset
		_, err = l.file.ReadAt(l.window, offset)
		b = l.window[:n]
	}
	if err != nil {
		l.window = nil
		return nil, damaged(l.path, offset, "%v", err)
	}
	return b, nil
}

// close frees the descriptor and the buffer until the next read.
func (l *logFile) close() {
	if l.file != nil {
		_ = l.file.Close() // read only
	}
	l.file, l.window = nil, nil
}

// zerosMin is more zeros than any record ends with.
const zerosMin = 16

// dataEnd is the offset from which nothing was written: there is only fill, or the zeros
// that a power failure leaves. It may lie inside the last record of an encrypted log.
func (l *logFile) dataEnd() (int64, error) {
	defer l.close()
	end := min(l.size, logMax)
	for {
		filled, err := l.trim(end, fill)
		if err != nil {
			return 0, err
		}
		if end, err = l.trim(filled, 0); err != nil || filled-end < zerosMin {
			return filled, err
		}
	}
}

// trim returns where the run of c begins that ends at end.
func (l *logFile) trim(end int64, c byte) (int64, error) {
	for end > 0 {
		from := max(0, end-windowBytes)
		b, err := l.read(from, end-from)
		if err != nil {
			return 0, err
		}
		for ; end > from; end-- {
			if b[end-from-1] != c {
				return end, nil
			}
		}
	}
	return 0, nil
}
