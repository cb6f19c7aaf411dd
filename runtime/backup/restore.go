package backup

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"path"
	"strings"
	"time"

	"github.com/sluicehq/sluice/persistence"
)

// Summary describes a backup that was written, verified or restored.
type Summary struct {
	Node      string    `json:"node,omitempty"`
	Version   string    `json:"version,omitempty"`
	Store     string    `json:"store"` // its id
	Taken     time.Time `json:"taken"`
	Clustered bool      `json:"clustered"`
	Logs      int       `json:"logs"`
	Bytes     int64     `json:"bytes"`
	// OffsetGap is by how much the offsets of a restored node jump, at least.
	OffsetGap int64 `json:"offsetGap,omitempty"`
}

func summaryOf(h Header, bytes int64) Summary {
	return Summary{Node: h.Node, Version: h.Version, Store: h.Store.ID, Taken: h.Store.Taken, Clustered: h.Store.Clustered, Logs: h.Store.Logs, Bytes: bytes}
}

// Progress is told how many bytes of a backup have been read, and about how many it has.
type Progress func(done, total int64)

// meter reports the progress of a reader, and ends it when ctx is done.
type meter struct {
	ctx         context.Context
	r           io.Reader
	progress    Progress // may be nil
	done, total int64    // total is negative until the header is read
}

func (m *meter) Read(b []byte) (int, error) {
	n, err := m.r.Read(b)
	if m.ctx.Err() != nil {
		return 0, m.ctx.Err()
	}
	if m.done += int64(n); m.progress != nil && m.total >= 0 {
		m.progress(m.done, max(m.done, m.total))
	}
	return n, err
}

func openMetered(ctx context.Context, from io.Reader, progress Progress) (*reader, Header, error) {
	m := &meter{ctx: ctx, r: from, progress: progress, total: -1}
	r, h, err := newReader(m)
	m.total = h.Store.Bytes
	return r, h, err
}

// Verify reads a backup to its end and checks every checksum.
func Verify(ctx context.Context, from io.Reader, progress Progress) (Summary, error) {
	r, h, err := openMetered(ctx, from, progress)
	if err != nil {
		return Summary{}, err
	}
	if err := r.copyTo(discard{}); err != nil {
		return Summary{}, err
	}
	return summaryOf(h, r.offset), nil
}

type discard struct{}

func (discard) Set([]persistence.KV) error { return nil }

func (discard) File(_ string, content io.Reader) error {
	_, err := io.Copy(io.Discard, content)
	return err
}

// restoring is the target of a restore.
type restoring struct{ *persistence.Restore }

// File replaces the hashes by which a source recognizes its own position file. That file
// has moved on since the backup, and would pass for one written by Flume and be believed:
// the source would skip the lines that were lost with the data directory.
func (r restoring) File(name string, content io.Reader) error {
	if hashes, _ := path.Match("agents/*/*/*.sha256", name); hashes {
		if _, err := io.Copy(io.Discard, content); err != nil {
			return err
		}
		content = strings.NewReader("restored\n")
	}
	return r.Restore.File(name, content)
}

// RestoreOptions are the settings of Restore.
type RestoreOptions struct {
	KeepOffsets bool // see persistence.RestoreOptions
	Progress    Progress
	Log         *slog.Logger
}

// Restore makes dir a data directory with the contents of a backup. dir must be missing or
// empty, and is so again after an error.
func Restore(ctx context.Context, from io.Reader, dir string, o RestoreOptions) (Summary, error) {
	if err := checkOwner(dir); err != nil {
		return Summary{}, err
	}
	r, h, err := openMetered(ctx, from, o.Progress)
	if err != nil {
		return Summary{}, err
	}
	to, err := persistence.BeginRestore(dir, h.Store, persistence.RestoreOptions{
		Options: persistence.Options{Log: o.Log}, Extra: append([]string{stagingDir}, nodeFiles...), KeepOffsets: o.KeepOffsets,
	})
	if err != nil {
		return Summary{}, err
	}
	if err := r.copyTo(restoring{to}); err != nil {
		return Summary{}, errors.Join(err, to.Abort())
	}
	s := summaryOf(h, r.offset)
	if s.OffsetGap, err = to.Finish(); err != nil {
		return Summary{}, errors.Join(err, to.Abort())
	}
	return s, nil
}
