package segment

import (
	"bytes"
	"errors"
	"os"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
)

// Overwrite writes payload over the damaged one at p, fsyncs it, and returns the checksum that
// p has from now on: encryption gives other bytes each time. A missing file is created.
func (l *Log) Overwrite(p Place, payload []byte) (crc uint32, err error) {
	if l.opt.Cipher != nil {
		var context messageContext
		payload = l.opt.Cipher.Seal(nil, payload, context.of(partPayload, l.gid, p.Segment, p.end()))
	}
	l.moving.CompareAndSwap(p.Segment, 0)
	crc = checksum.Of(payload)
	d := l.dataDisk(p.Segment)
	if d == nil {
		return crc, l.overwrite(p, payload)
	}
	own := bytes.Clone(payload) // see disks.Disk.Do
	return crc, d.Write(func() error { return l.overwrite(p, own) })
}

func (l *Log) overwrite(p Place, stored []byte) error {
	path := l.path(p.Segment)
	if err := errors.Join(Before(l.opt.Faults, OpWrite, path), os.MkdirAll(l.dir, 0o700)); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(stored, l.storedPlace(p).Offset)
	return errors.Join(err, Fdatasync(f), f.Close(), SyncDir(l.opt.Faults, l.dir))
}

// Corrupt flips one bit of the payload at p in its file, for fault injection.
func (l *Log) Corrupt(p Place) error {
	f, err := l.files.acquire(l, p.Segment)
	if err != nil {
		return err
	}
	defer l.files.release(f)
	b, at := make([]byte, 1), p.end()-1 // of a sealed payload too
	if _, err := f.ReadAt(b, at); err != nil {
		return err
	}
	b[0] ^= 1
	if _, err := f.WriteAt(b, at); err != nil {
		return err
	}
	f.view.forget() // within one clock tick the file's times would not show the change
	return Fdatasync(f.File)
}
