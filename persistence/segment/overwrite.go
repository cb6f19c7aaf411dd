package segment

import (
	"errors"
	"hash/crc32"
	"os"
)

// Overwrite writes payload over the damaged one at p, fsyncs it, and returns the checksum that
// p has from now on: encryption gives other bytes each time. A missing file is created.
func (l *Log) Overwrite(p Place, payload []byte) (crc uint32, err error) {
	if l.opt.Cipher != nil {
		var context messageContext
		payload = l.opt.Cipher.Seal(nil, payload, context.of(partPayload, l.gid, p.Segment, p.end()))
	}
	l.moving.CompareAndSwap(p.Segment, 0)
	path := l.path(p.Segment)
	if err := errors.Join(Before(l.opt.Faults, OpWrite, path), os.MkdirAll(l.dir, 0o700)); err != nil {
		return 0, err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return 0, err
	}
	_, err = f.WriteAt(payload, l.storedPlace(p).Offset)
	err = errors.Join(err, Fdatasync(f), f.Close(), SyncDir(l.opt.Faults, l.dir))
	return crc32.Checksum(payload, Table), err
}
