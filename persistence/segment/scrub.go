package segment

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"unsafe"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/record"
)

// verifyBytes is the buffer that payloads are checked in. It stays in the CPU's cache, and an
// append waits for no more than one direct read of it.
const verifyBytes = 256 << 10

// Scrub checks the payloads at places, which are Adjacent, as they are on the disk: it
// neither uses nor fills the page cache where the file system allows that. It returns how
// many are intact. If the next is damaged the error is an ErrFrame; any other error says
// nothing about the data.
func (l *Log) Scrub(places []Place) (intact int, err error) {
	if err := l.opt.Placement.Failure(); err != nil {
		return 0, err
	}
	var verified int
	own := slices.Clone(places)
	err = l.onDisk(own[0].Segment, func() (err error) { verified, err = l.scrubFile(own); return err })
	if errors.Is(err, disks.ErrOffline) {
		return 0, err
	}
	return verified, err
}

func (l *Log) scrubFile(places []Place) (intact int, err error) {
	path := l.path(places[0].Segment)
	intact, err = l.scrub(path, openDirect, places)
	if errors.Is(err, syscall.EINVAL) { // no direct I/O here
		intact, err = l.scrub(path, 0, places)
	}
	switch {
	case err == nil:
		return intact, nil
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.EIO), errors.Is(err, syscall.EBADMSG):
		err = fmt.Errorf("%w: %w", ErrFrame, err)
	}
	return intact, fmt.Errorf("read %s at %d: %w", path, places[intact].Offset, err)
}

func (l *Log) scrub(path string, flags int, places []Place) (int, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|flags, 0)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }()
	if flags == 0 {
		defer dropCached(f, places[0].Offset, places[len(places)-1].end())
	}
	return l.verifyPlaces(f, places)
}

// verifyPlaces returns how many of the adjacent payloads in f are intact, and why the next is not.
func (l *Log) verifyPlaces(f *os.File, places []Place) (int, error) {
	buf := record.GetBuffer(verifyBytes)[:verifyBytes]
	defer record.PutBuffer(buf)
	aligned := buf[-uintptr(unsafe.Pointer(&buf[0]))%blockBytes:][:verifyBytes-blockBytes]
	r := blockReader{file: f, end: places[len(places)-1].end(), buf: aligned}
	for i, p := range places {
		p = l.storedPlace(p)
		sum, err := r.checksum(p.Offset, p.end())
		if err != nil {
			return i, err
		}
		if sum != p.CRC {
			return i, fmt.Errorf("%w: payload checksum mismatch", ErrFrame)
		}
	}
	return len(places), nil
}

// blockReader reads a file forwards in whole blocks, as direct I/O must.
type blockReader struct {
	file     *os.File
	end      int64  // nothing is wanted from here on
	buf      []byte // begins with a block
	from, to int64  // what buf holds
}

func (r *blockReader) checksum(from, to int64) (sum uint32, err error) {
	for from < to {
		if from < r.from || from >= r.to {
			r.from = from - from%blockBytes
			want := min((r.end-r.from+blockBytes-1)/blockBytes*blockBytes, int64(len(r.buf)))
			n, err := syscall.Pread(int(r.file.Fd()), r.buf[:want], r.from)
			r.to = r.from + int64(max(n, 0))
			switch {
			case errors.Is(err, syscall.EINTR):
				continue
			case err != nil:
				return 0, err
			case r.to <= from:
				return 0, io.ErrUnexpectedEOF
			}
		}
		next := min(to, r.to)
		sum, from = checksum.Update(sum, r.buf[from-r.from:next-r.from]), next
	}
	return sum, nil
}
