package harness

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/compression"
	"golang.org/x/sys/unix"
)

const (
	// sizeRecord is a file's real size: an archive omits the zeros at its end, which Badger preallocates.
	sizeRecord = "SLUICE.size"
	// writerAttribute is the extended attribute that sluice sets on position files.
	writerAttribute = "user.sluice.writer"
	writerRecord    = "SCHILY.xattr." + writerAttribute
)

// pack writes dir to a tar file with zstd, without sockets and the messages of nodes.
func pack(dir, archive string) error {
	var out bytes.Buffer
	best, _ := compression.ZstdLevel(19)
	z := best.NewWriter(&out)
	w := tar.NewWriter(z)
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == dir || entry.Type() == fs.ModeSocket || strings.HasSuffix(path, "stderr") {
			return err
		}
		return packFile(w, path, strings.TrimPrefix(path, dir+"/"))
	})
	if err != nil {
		return err
	}
	if err := errors.Join(w.Close(), z.Close(), os.MkdirAll(filepath.Dir(archive), 0o750)); err != nil {
		return err
	}
	return os.WriteFile(archive, out.Bytes(), 0o600)
}

func packFile(w *tar.Writer, path, name string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	// PAX keeps the nanoseconds of the modification time, which checkpoints of sources also have.
	h := &tar.Header{Format: tar.FormatPAX, Name: name, Mode: int64(info.Mode().Perm()), ModTime: info.ModTime(), PAXRecords: map[string]string{}}
	var content []byte
	switch info.Mode().Type() {
	case fs.ModeDir:
		h.Typeflag = tar.TypeDir
	case fs.ModeSymlink:
		h.Typeflag = tar.TypeSymlink
		h.Linkname, err = os.Readlink(path)
	default:
		content, err = os.ReadFile(path)
		content = TrimZeros(content)
		h.Typeflag, h.Size = tar.TypeReg, int64(len(content))
		if h.Size < info.Size() {
			h.PAXRecords[sizeRecord] = strconv.FormatInt(info.Size(), 10)
		}
		writer := make([]byte, 256)
		if n, err := unix.Getxattr(path, writerAttribute, writer); err == nil {
			h.PAXRecords[writerRecord] = string(writer[:n])
		}
	}
	if err != nil {
		return err
	}
	if err := w.WriteHeader(h); err != nil {
		return err
	}
	_, err = w.Write(content)
	return err
}

// unpack writes an archive of pack into the empty dir.
func unpack(archive, dir string) error {
	packed, err := os.ReadFile(archive)
	if err != nil {
		return err
	}
	z, err := compression.ZstdDecoder(128 << 20)(bytes.NewReader(packed))
	if err != nil {
		return err
	}
	defer func() { _ = z.Close() }()
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := unpackFile(filepath.Join(dir, h.Name), h, r); err != nil {
			return err
		}
	}
}

func unpackFile(path string, h *tar.Header, r io.Reader) error {
	switch h.Typeflag {
	case tar.TypeDir:
		return os.Mkdir(path, h.FileInfo().Mode().Perm())
	case tar.TypeSymlink:
		return os.Symlink(h.Linkname, path)
	}
	content, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	if err := os.WriteFile(path, content, h.FileInfo().Mode().Perm()); err != nil {
		return err
	}
	if writer, ok := h.PAXRecords[writerRecord]; ok {
		_ = unix.Setxattr(path, writerAttribute, []byte(writer), 0) // sluice does without where there are none
	}
	if size, err := strconv.ParseInt(h.PAXRecords[sizeRecord], 10, 64); err == nil {
		if err := os.Truncate(path, size); err != nil {
			return err
		}
	}
	return os.Chtimes(path, h.ModTime, h.ModTime)
}
