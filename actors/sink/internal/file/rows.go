package file

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/format"
	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/topologies"
)

// For Parquet, bzip2 and LZO a sink commits events to a hidden row file (see
// format.Convert) like to any other file. In the place of Publish comes a conversion, whose
// steps are in the row file's Record:
//
//	stage the real file → commit it as Output → write and sync it
//	→ commit Output.Renaming → remove the row file → publish Output
//
// A crash before the second commit discards Output and converts again. After it, Output
// has all rows, and the row file is never read again.

// Rereader is a Backend that can hold row files.
type Rereader interface {
	// Reread returns the rec.Length bytes of a closed or recovered file. A backend that
	// cannot read a staged file publishes it first, as rec.Final, which is hidden and
	// unique. Reread is repeated after an error or a crash.
	Reread(ctx context.Context, rec Record) (io.ReadCloser, error)

	// Remove is Discard for a file that Reread may have published. It is durable when the
	// next SyncNames returns.
	Remove(rec Record) error
}

const (
	rowsSuffix = ".rows"
	tokenBytes = 8
	// rowNameExtra is how much longer the hidden names are than the name the sink chose.
	rowNameExtra = len(".-..tmp") + 2*tokenBytes
)

func token() string { return strings.ToLower(rand.Text()[:tokenBytes]) }

// rowFileNames names the row file for name. Nothing reserves that name until the conversion,
// so a token makes it unique. Hive, Spark and pyarrow skip names that begin with a dot.
func rowFileNames(name, suffix string) (inUse, final string) {
	dir, base := path.Split(strings.TrimSuffix(name, suffix) + "-" + token() + suffix)
	final = dir + "." + base + rowsSuffix
	return final + ".tmp", final
}

// outputNames names the output of a row file. Each attempt has its own in-use name,
// so a fenced node that still converts cannot touch the file of its successor.
func outputNames(rows Record) (inUse, final string) {
	dir, base := path.Split(strings.TrimSuffix(rows.Final, rowsSuffix))
	return dir + base + "." + token() + ".tmp", dir + strings.TrimPrefix(base, ".")
}

// RowFile reads an entry of a sink's state. events is 0 unless it records a row file with
// committed events. Those for S3 are left to StagedEvents.
func RowFile(key string, value []byte) (location string, events int64) {
	if _, ok := keyNumber(key); !ok {
		return "", 0
	}
	rec, err := decodeFileRecord(value) // the sink reports a damaged record
	if err != nil || !rec.Rows || rec.Length == 0 || rec.inS3() {
		return "", 0
	}
	return rec.location(), max(rec.Events, 1)
}

// rowsWait reports whether a closed row file has yet to reach the converter.
func (s *files) rowsWait() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.ready, func(f *file) bool { return f.rec.Rows && !f.uploading && !f.unused() })
}

func (s *files) rereader(rows Record) (Rereader, error) {
	r, ok := s.stores.of(rows).(Rereader)
	if !ok {
		return nil, fmt.Errorf("cannot write Parquet, bzip2 or LZO to %s: it cannot read files back", rows.Store)
	}
	return r, nil
}

func (s *files) removeRows(rows Record) error {
	r, err := s.rereader(rows)
	if err != nil {
		return err
	}
	return r.Remove(rows)
}

// convert turns the closed row file f into a published file. After an error it
// can be called again.
func (s *files) convert(ctx context.Context, f *file) error {
	if f.rec.Output == nil || !f.rec.Output.Renaming {
		if err := s.discardOutput(f); err != nil {
			return err
		}
		if err := s.writeOutput(ctx, f); s.env.Portable && errors.Is(err, ErrNameTaken) {
			f.rec.Output = nil // the name is unique, so another copy of the cluster has published it
		} else if err != nil {
			return errors.Join(err, s.discardOutput(f))
		}
	}
	// A commit that fails may still have been applied, so a complete Output is kept.
	if f.rec.Output != nil {
		if err := s.commitRows(ctx, f); err != nil {
			return err
		}
	}
	rows := f.rec
	rows.Length, rows.Output = f.size, nil
	if out := f.rec.Output; s.env.Portable && out != nil && !out.inS3() {
		return s.publishThenRemove(*out, rows)
	}
	if err := s.removeRows(rows); err != nil || f.rec.Output == nil {
		return err
	}
	return s.stores.of(*f.rec.Output).Publish(*f.rec.Output)
}

// publishThenRemove is the order of a portable sink. The lake's checkpoint may not have the
// output yet, so to a cluster that continues from it, a missing row file must mean a published one.
func (s *files) publishThenRemove(out, rows Record) error {
	if err := s.confirmLake(); err != nil {
		return err
	}
	if err := s.stores.of(out).Publish(out); err != nil {
		return err
	}
	if err := s.stores.of(out).SyncNames(); err != nil {
		return err
	}
	return s.removeRows(rows)
}

func (s *files) commitRows(ctx context.Context, f *file) error {
	rec := f.rec
	rec.Length, rec.Renaming = f.committed, true
	s.closing.Lock()
	defer s.closing.Unlock()
	return s.env.Keep(ctx, api.State{f.key: rec.encode()})
}

func (s *files) discardOutput(f *file) error {
	if out := f.rec.Output; out != nil {
		if err := s.stores.of(*out).Discard(*out); err != nil {
			return err
		}
	}
	f.rec.Output = nil
	return nil
}

// writeOutput leaves a durable file in f.rec.Output, or nil if f has no rows.
func (s *files) writeOutput(ctx context.Context, f *file) error {
	rows := f.rec
	rows.Length = f.size
	r, err := s.rereader(rows)
	if err != nil {
		return err
	}
	out := &Record{Store: s.stores.at.Store(), Dir: s.stores.at.Dir, Events: rows.Events}
	out.Path, out.Final = outputNames(rows)
	w, err := s.backend.Stage(ctx, out)
	if err != nil {
		return err
	}
	f.rec.Output = out
	var empty bool
	if err = s.commitRows(ctx, f); err == nil {
		empty, err = copyRows(ctx, &outputWriter{ctx: ctx, w: w, rec: out}, r, rows, f.committed)
	}
	if err == nil && !empty {
		whole := pendingFile{file: f, w: w, rec: *out} // a portable sink seals it
		err = errors.Join(whole.sync(), s.backend.SyncNames())
		if err == nil {
			*out = whole.rec
		}
	}
	if err = errors.Join(err, w.Close()); err != nil {
		return err
	}
	if empty {
		return s.discardOutput(f)
	}
	if err := s.confirmOwner(); err != nil {
		return err
	}
	out.Renaming = true
	return nil
}

func copyRows(ctx context.Context, dst io.Writer, r Rereader, rows Record, committed int64) (empty bool, err error) {
	src, err := r.Reread(ctx, rows)
	if err != nil {
		return false, err
	}
	defer func() { _ = src.Close() }()
	if rows.Length < committed { // recovery has reported the loss; save the rest
		committed = 0
	}
	buffered := bufio.NewWriterSize(dst, 256<<10)
	if empty, err = format.Convert(buffered, stall.Interruptible(ctx, src), rows.Length, committed); err != nil {
		return false, err
	}
	return empty, buffered.Flush()
}

// outputWriter keeps the Length, Head and Sum of a record up to date.
type outputWriter struct {
	ctx context.Context
	w   Writer
	rec *Record
}

func (o *outputWriter) Write(p []byte) (int, error) {
	if o.rec.Length == 0 {
		o.rec.Head = HeadOf(p)
	}
	n, err := o.w.Write(o.ctx, p)
	o.rec.Length += int64(n)
	o.rec.addToSum(p[:n])
	return n, err
}

// recoverOutput deals with the output of a conversion that a crash interrupted.
// It reports whether the row file is settled by that.
func (s *files) recoverOutput(key string, rows *Record) (settled bool, err error) {
	out := *rows.Output
	out.Process = ProcessID // it is complete, or made again from its rows, so no tail needs saving
	found, err := s.stores.recover(out)
	switch {
	case err != nil:
		return false, err
	case !out.Renaming:
		rows.Output = nil
		return false, s.stores.of(out).Discard(out)
	case found.Path == "" || found.Path == out.Final:
		if err := s.removeRows(*rows); err != nil {
			return false, err
		}
		s.renamed = append(s.renamed, key)
	default:
		s.ready = append(s.ready, &file{set: s, key: key, rec: *rows, size: rows.Length, committed: rows.Length, finished: true, renaming: true})
	}
	return true, nil
}

const parquetExtension = ".parquet"

// useRowFiles is for a format whose serializer writes row files, which have their own names.
func (h *hdfsSettings) useRowFiles() {
	h.inUsePrefix, h.inUseSuffix = "", ""
	h.files.Rows, h.files.Suffix = true, h.suffix
}

// readParquetFormat is readFormat for the parquet serializer.
func (h *hdfsSettings) readParquetFormat(s topologies.Settings) error {
	if s.Has("hdfs.fileType") && !strings.EqualFold(s.String("hdfs.fileType"), "DataStream") {
		s.Fail("hdfs.fileType", "Parquet cannot be wrapped in another file type: use DataStream, or leave it out")
	}
	if s.String("hdfs.codeC") != "" {
		s.Fail("hdfs.codeC", "Parquet is compressed inside the file: set serializer.compression instead")
	}
	h.suffix = cmp.Or(h.suffix, parquetExtension)
	h.useRowFiles()
	p, err := format.NewParquet(s.Sub("serializer.", nil))
	if err != nil {
		return err
	}
	h.parquet = p
	h.serializer = func(func()) (format.Serializer, error) { return p.New(), nil }
	return s.Err()
}

// readParquetFormat is the same for file_roll.
func (f *fileRoll) readParquetFormat(s topologies.Settings, env api.Env) error {
	p, err := format.NewParquet(s.Sub("sink.serializer.", nil))
	if err != nil || f.names == nil {
		return s.Err()
	}
	if p.Attach(env); p.Evolves() || strings.EqualFold(s.String("sink.serializer.tombstones"), "skip") {
		s.Fail("sink.serializer", "file_roll needs a schema or schemaFile, and cannot skip tombstones: otherwise use the hdfs sink with hdfs.path file:///…")
	}
	f.names.extension = cmp.Or(f.names.extension, parquetExtension)
	if hasLongName(f.names.prefix + numberMax + f.names.extension + strings.Repeat("x", rowNameExtra)) {
		s.Fail("sink.pathManager", "prefix and extension are too long for a file name (255 bytes)")
	}
	f.serializer, f.options = p.New(), filesOptions{Rows: true, Suffix: f.names.extension}
	return s.Err()
}
