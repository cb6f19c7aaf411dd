package storage

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"path"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/hdfs"
	"github.com/sluicehq/sluice/internal/client/kerberos"
)

type hdfsStore struct{ client *hdfs.Client }

func openHDFS(host string, conf hadoopconf.Conf, login kerberos.Config) (hdfsStore, error) {
	cfg, err := hdfs.ConfigureAs(conf, host, login)
	if err != nil {
		return hdfsStore{}, err
	}
	return hdfsStore{hdfs.New(cfg)}, nil
}

func (h hdfsStore) create(ctx context.Context, name string, content *io.SectionReader) error {
	w, err := h.client.Create(ctx, name)
	if errors.Is(err, fs.ErrExist) && h.client.Remove(ctx, name) == nil { // left by an earlier attempt
		w, err = h.client.Create(ctx, name)
	}
	if err != nil {
		return err
	}
	if _, err = io.Copy(hdfsWriter{ctx, w}, content); err == nil {
		err = w.Close(ctx)
	}
	if err != nil {
		w.Abort()
	}
	return err
}

type hdfsWriter struct {
	ctx  context.Context
	file *hdfs.Writer
}

func (w hdfsWriter) Write(p []byte) (int, error) { return len(p), w.file.Write(w.ctx, p) }

func (h hdfsStore) publish(ctx context.Context, name string, content []byte, replace bool) error {
	rename := h.client.Rename
	if replace {
		rename = h.client.RenameOver
	}
	temp := path.Join(path.Dir(name), TempName())
	err := h.create(ctx, temp, sectionOf(content))
	if err == nil {
		err = rename(ctx, temp, name)
	}
	if err != nil {
		_ = h.client.Remove(ctx, temp) // or else maintenance does
	}
	return err
}

func sectionOf(content []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content)))
}

func (h hdfsStore) read(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	return h.client.OpenRange(ctx, name, offset, length)
}

func (h hdfsStore) list(ctx context.Context, dir string, visit func(name string) error) error {
	return h.client.List(ctx, dir, func(info hdfs.FileInfo) error {
		if info.Type.IsDir() {
			return nil
		}
		return visit(info.Name)
	})
}

func (h hdfsStore) remove(ctx context.Context, name string) error { return h.client.Remove(ctx, name) }
