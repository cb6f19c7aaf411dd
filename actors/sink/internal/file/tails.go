package file

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"path/filepath"

	"github.com/sluicehq/sluice/actors/sink/internal/file/tails"
)

// The mark of a file in HDFS lags, so a disk snapshot from just before a crash looks like the disk
// after it. What a recovery truncates may then have been committed, and may not come again. So it is
// saved first, on the node's disk, where no reader of the store takes it for data.

// ProcessID tells this process's files, whose records cannot be from a snapshot.
var ProcessID = token()

// tailsDir is DIR/tails for the StagingDir DIR/staging/AGENT/SINK, whose files count as undelivered.
func (l Location) tailsDir() string { return filepath.Join(l.StagingDir, "..", "..", "..", "tails") }

// SaveTail durably copies the bytes from rec.Length to size, unless they are known to be uncommitted.
// open reads from rec.Length on.
func (l Location) SaveTail(rec Record, size int64, open func() (io.ReadCloser, error)) error {
	if size <= rec.Length || l.Portable || rec.Process == ProcessID || l.StagingDir == "" {
		return nil
	}
	sum := sha256.Sum256(fmt.Appendln(nil, rec.location(), rec.Length, size))
	name := filepath.Join(l.tailsDir(), hex.EncodeToString(sum[:8]))
	tail, err := open()
	if err == nil {
		defer func() { _ = tail.Close() }()
		err = tails.Save(name, l.StagingCipher, tail, size-rec.Length)
	}
	if err != nil {
		return fmt.Errorf("save its end before truncating it: %w", err)
	}
	l.Log.Info("saved the end of a file before truncating it; its events are delivered again, unless this node started from a disk snapshot",
		"file", rec.location(), "offset", rec.Length, "copy", name)
	return nil
}
