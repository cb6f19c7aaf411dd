package file

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/file/tails"
	"github.com/sluicehq/sluice/actors/sink/internal/format"
	"github.com/sluicehq/sluice/actors/sink/internal/rewrite"
)

// Record is what is committed about a file under its key. Paths are below Dir. Its JSON
// is stored state: a new field must be omitted when it is empty.
type Record struct {
	Store    string `json:"store,omitempty"` // see Location.Store
	Dir      string `json:"dir"`
	Path     string `json:"path"`  // while it is written
	Final    string `json:"final"` // once it is published
	Device   uint64 `json:"dev"`   // with Inode, how the local backend recognizes it
	Inode    uint64 `json:"ino"`
	Length   int64  `json:"len"`
	Renaming bool   `json:"renaming,omitempty"` // Publish may have begun
	Head     Head   `json:"head,omitzero"`
	ID       string `json:"id,omitempty"` // how another backend recognizes it

	// Sum covers all that was written to a staging file, unless that is a row file, which has checksums.
	Sum Head `json:"sum,omitzero"`
	// Process is the ProcessID of the writer of a file in HDFS.
	Process string `json:"process,omitempty"`

	// Events is how many events the Length bytes hold; 0 if that is unknown.
	Events int64 `json:"events,omitempty"`

	Upload *Upload `json:"upload,omitempty"` // of a sealed file: see Sealer
	// Span is where in its topic the records of a sealed file are.
	Span *rewrite.Span `json:"span,omitempty"`

	// Rows marks a row file, and Output is the file it is being converted to: see rows.go.
	Rows   bool    `json:"rows,omitempty"`
	Output *Record `json:"output,omitempty"`

	// Slack is about how many bytes a repack would save at most, and Packing how that is done.
	// The copy is then the Output: see repack.go.
	Slack   int64          `json:"slack,omitempty"`
	Packing format.Packing `json:"packing,omitzero"`
	// Original tells Stage that the new file is a repacked copy of that one.
	Original *Record `json:"-"`
}

// Upload is a multipart upload that has all its parts.
type Upload struct {
	ID    string   `json:"id"`
	ETags []string `json:"etags"`
}

// addToSum follows a successful write of p.
func (r *Record) addToSum(p []byte) {
	if r.inS3() && !r.Rows {
		r.Sum = Head{r.Sum.Len + len(p), crc32.Update(r.Sum.CRC, crc32.IEEETable, p)}
	}
}

// location names the file for a log or an error.
func (r Record) location() string { return r.Store + strings.TrimSuffix(r.Dir, "/") + "/" + r.Path }

// storedRecord is the encoding of a Record. The key "output" is only for that of a row file, and a
// repack's Output is under "repacked".
type storedRecord struct {
	Record
	Repacked *Record `json:"repacked,omitempty"`
}

func (r Record) encode() []byte {
	stored := storedRecord{Record: r}
	if !r.Rows {
		stored.Output, stored.Repacked = nil, r.Output
	}
	b, err := json.Marshal(stored)
	if err != nil {
		panic(err) // strings and numbers only
	}
	return b
}

func decodeFileRecord(b []byte) (Record, error) {
	var stored storedRecord
	err := json.Unmarshal(b, &stored)
	stored.Output = cmp.Or(stored.Output, stored.Repacked)
	return stored.Record, err
}

// HeadMax is how much of a file's beginning identifies it.
const HeadMax = 4 << 10

// Head is the CRC-32 of the first Len bytes of a file. Len is 0 before the first
// write, and if it is unknown.
type Head struct {
	Len int    `json:"len"`
	CRC uint32 `json:"crc"`
}

// HeadOf is the Head of a file that begins with first.
func HeadOf(first []byte) Head {
	first = first[:min(len(first), HeadMax)]
	return Head{len(first), crc32.ChecksumIEEE(first)}
}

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
