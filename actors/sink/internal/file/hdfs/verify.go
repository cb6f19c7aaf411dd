package hdfs

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/client/hdfs"
)

// checkTimeout is shorter than a call's, so that health soon names a NameNode that is down.
const checkTimeout = 10 * time.Second

func (b *backend) Check() error {
	ctx, cancel := context.WithTimeout(context.Background(), checkTimeout)
	defer cancel()
	return b.client.CheckWritable(ctx, b.Dir)
}

// Screen implements file.Screener.
func (b *backend) Screen(ctx context.Context, names []string) ([]error, error) {
	return file.ScreenFolders(ctx, b.Location, names, b.Concurrency(), func(ctx context.Context, folder string) (refusal, err error) {
		err = b.client.CheckWritable(ctx, path.Join(b.Dir, folder))
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrInvalid) || errors.Is(err, hdfs.ErrEncrypted) {
			return err, nil
		}
		return nil, err
	})
}

// Verify implements file.Verifier. It writes a hidden file to the DataNodes and deletes it.
func (b *backend) Verify(ctx context.Context) error {
	err := b.client.CheckWritable(ctx, b.Dir)
	if err == nil {
		err = b.writeProbe(ctx)
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w; let user %s write to %s, or write as another user", err, b.Auth.Owner(), b.Dir)
	case errors.Is(err, hdfs.ErrSafeMode):
		return fmt.Errorf("%w; see hdfs dfsadmin -safemode get", err)
	case errors.Is(err, hdfs.ErrQuota):
		return fmt.Errorf("%w; an open file reserves dfs.blocksize times dfs.replication: see hdfs dfs -count -q", err)
	case errors.Is(err, hdfs.ErrNoDataNodes):
		return fmt.Errorf("%w; see hdfs dfsadmin -report, and dfs.client.use.datanode.hostname if their addresses are private", err)
	case errors.Is(err, hdfs.ErrNoNameNode):
		return fmt.Errorf("%w; check the address, or for a name service that HADOOP_CONF_DIR has its hdfs-site.xml", err)
	}
	return err
}

func (b *backend) writeProbe(ctx context.Context) error {
	dir, _, err := b.client.NearestExisting(ctx, b.Dir) // so that no directory is left behind
	if err != nil {
		return err
	}
	name := path.Join(dir, ".sluice-verify-"+rand.Text()[:10])
	w, err := b.client.Create(ctx, name)
	if err != nil {
		return err
	}
	if err = w.Write(ctx, []byte("sluice validate --connect\n")); err == nil {
		err = w.Close(ctx)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), checkTimeout)
	defer cancel()
	return errors.Join(err, b.client.Remove(ctx, name))
}
