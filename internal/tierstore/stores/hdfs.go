package stores

import (
	"context"
	"io"
	"path"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/hdfs"
	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/tierstore"
)

type hdfsDir struct {
	client *hdfs.Client
	root   string
}

func openHDFS(at hadoopconf.Path, conf hadoopconf.Conf, login kerberos.Config) (tierstore.Store, error) {
	cfg, err := hdfs.ConfigureAs(conf, at.Host, login)
	if err != nil {
		return nil, err
	}
	cfg.MinReplicas = min(cfg.Replication, 2) // all local replicas are deleted on the strength of this file
	return hdfsDir{hdfs.New(cfg), at.Path}, nil
}

func (d hdfsDir) Put(ctx context.Context, name string, data []byte) error {
	name = path.Join(d.root, name)
	w, err := d.client.Create(ctx, name+TempSuffix)
	if err != nil {
		return err
	}
	if err = w.Write(ctx, data); err == nil {
		err = w.Close(ctx)
	}
	if err != nil {
		w.Abort()
		return err
	}
	return d.client.Rename(ctx, name+TempSuffix, name)
}

func (d hdfsDir) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	return d.client.OpenRange(ctx, path.Join(d.root, name), offset, length)
}

func (d hdfsDir) List(ctx context.Context, dir string) (files []tierstore.File, err error) {
	err = d.client.List(ctx, path.Join(d.root, dir), func(info hdfs.FileInfo) error {
		files = append(files, tierstore.File{Name: info.Name, Size: info.Size, Dir: info.Type.IsDir()})
		return nil
	})
	return files, ignoreMissing(err)
}

func (d hdfsDir) Delete(ctx context.Context, name string) error {
	return ignoreMissing(d.client.Remove(ctx, path.Join(d.root, name)))
}

func (d hdfsDir) Close() { d.client.Close() }
