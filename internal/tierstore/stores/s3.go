package stores

import (
	"bytes"
	"context"
	"errors"
	"io"
	"path"
	"strings"
	"sync/atomic"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/s3"
	"github.com/sluicehq/sluice/internal/tierstore"
)

type bucket struct {
	client *s3.Client
	root   string                // begins with a slash
	crc    *atomic.Pointer[bool] // whether the store verifies CRCs; nil: not known yet
}

// crcMinBytes is the size from which a cheaper checksum than MD5 matters.
const crcMinBytes = 512 << 10

func openS3(at hadoopconf.Path, conf hadoopconf.Conf) (tierstore.Store, error) {
	cfg, err := s3.Configure(at.Store(), conf, 0)
	if err != nil {
		return nil, err
	}
	cfg.Conditional = false // names are unique, and a retry after a lost response should succeed
	client, err := s3.New(cfg)
	return bucket{client, at.Path, new(atomic.Pointer[bool])}, err
}

func (b bucket) key(name string) string { return path.Join(b.root, name)[1:] }

// verifiesCRC asks the store until it has answered. MD5 works in any case.
func (b bucket) verifiesCRC(ctx context.Context, name string) bool {
	if known := b.crc.Load(); known != nil {
		return *known
	}
	verifies, err := b.client.VerifiesCRC(ctx, b.key(name+TempSuffix))
	if err == nil {
		b.crc.Store(&verifies)
	}
	return verifies
}

func (b bucket) Put(ctx context.Context, name string, data []byte) error {
	if len(data) >= crcMinBytes && b.verifiesCRC(ctx, name) {
		if err := b.client.PutWithCRC(ctx, b.key(name), data); !errors.Is(err, s3.ErrChecksum) {
			return err
		}
	}
	return b.client.Put(ctx, b.key(name), "", io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))))
}

func (b bucket) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	return b.client.OpenRange(ctx, b.key(name), offset, length)
}

func (b bucket) List(ctx context.Context, dir string) (files []tierstore.File, err error) {
	prefix := strings.TrimPrefix(b.key(dir)+"/", "/")
	err = b.client.List(ctx, prefix, func(o s3.Object) error {
		// A key may hold what a path cannot.
		if name, isDir := strings.CutSuffix(strings.TrimPrefix(o.Key, prefix), "/"); strings.Trim(name, ".") != "" {
			files = append(files, tierstore.File{Name: name, Size: o.Size, Dir: isDir})
		}
		return nil
	})
	return files, err
}

func (b bucket) Delete(ctx context.Context, name string) error {
	return b.client.Delete(ctx, b.key(name))
}

// DeleteBatch implements tierstore.BatchDeleter. It tries each batch, since a refusal may be about the credentials.
func (b bucket) DeleteBatch(ctx context.Context, names []string) (map[string]error, error) {
	keys := make([]string, len(names))
	for i, name := range names {
		keys[i] = b.key(name)
	}
	byKey, err := b.client.DeleteObjects(ctx, keys)
	failed := map[string]error{}
	for i, key := range keys {
		if cause := byKey[key]; cause != nil {
			failed[names[i]] = cause
		}
	}
	return failed, err
}

func (b bucket) Close() { b.client.Close() }
