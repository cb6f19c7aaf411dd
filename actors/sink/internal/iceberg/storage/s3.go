package storage

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"strings"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/s3"
)

// vended is what a catalog says about S3. The node's settings supply what is empty.
type vended struct{ id, secret, token, endpoint, region, pathStyle string }

func vendedOf(config map[string]string) vended {
	return vended{
		id: config["s3.access-key-id"], secret: config["s3.secret-access-key"], token: config["s3.session-token"],
		endpoint: config["s3.endpoint"], region: cmp.Or(config["s3.region"], config["client.region"]), pathStyle: config["s3.path-style-access"],
	}
}

// settings returns the fs.s3a.* settings that v replaces, without that prefix.
func (v vended) settings() map[string]string {
	settings := map[string]string{}
	for name, value := range map[string]string{"endpoint": v.endpoint, "endpoint.region": v.region, "path.style.access": v.pathStyle} {
		if value != "" {
			settings[name] = value
		}
	}
	if v.id != "" {
		settings["aws.credentials.provider"] = "TemporaryAWSCredentialsProvider"
		settings["access.key"], settings["secret.key"], settings["session.token"] = v.id, v.secret, v.token
	}
	return settings
}

// overlay lays a bucket's settings over Hadoop's.
type overlay struct {
	hadoop   hadoopconf.Conf
	bucket   string
	settings map[string]string
}

func (o overlay) Lookup(key string) (string, bool) {
	if value, ok := o.settings[strings.TrimPrefix(key, "fs.s3a.bucket."+o.bucket+".")]; ok {
		return value, true
	}
	return o.hadoop.Lookup(key)
}

type bucket struct {
	client *s3.Client
	keys   vended
}

func openBucket(at hadoopconf.Path, conf hadoopconf.Conf, keys vended) (bucket, error) {
	cfg, err := s3.Configure(at.Store(), overlay{conf, at.Host, keys.settings()}, 0)
	if err != nil {
		return bucket{}, err
	}
	if keys.id != "" {
		cfg.CredentialSource = "the catalog"
	}
	client, err := s3.New(cfg)
	return bucket{client, keys}, err
}

// create makes one request, which may have 5 GiB. A multipart upload would be left behind by a kill.
func (b bucket) create(ctx context.Context, path string, content *io.SectionReader) error {
	err := b.client.Put(ctx, path[1:], "", content)
	if errors.Is(err, fs.ErrExist) { // after a lost response
		if found, statErr := b.client.Stat(ctx, path[1:]); statErr == nil && found.Size == content.Size() {
			return nil
		}
	}
	return err
}

// ErrNotExclusive says that a store lets one writer replace another's file.
var ErrNotExclusive = errors.New("the S3 store does not enforce If-None-Match, so two commits could replace each other; " +
	"use a REST catalog, or an S3 store with conditional writes and fs.s3a.create.conditional.enabled")

func (b bucket) publish(ctx context.Context, path string, content []byte, replace bool) error {
	switch {
	case replace:
		return b.client.PutIfMatch(ctx, path[1:], "", s3.AnyETag, content)
	case !b.client.ConditionalWrites():
		return ErrNotExclusive
	}
	return b.client.Put(ctx, path[1:], "", sectionOf(content))
}

func (b bucket) read(ctx context.Context, path string, offset, length int64) (io.ReadCloser, error) {
	return b.client.OpenRange(ctx, path[1:], offset, length)
}

func (b bucket) list(ctx context.Context, dir string, visit func(name string) error) error {
	prefix := (strings.TrimRight(dir, "/") + "/")[1:]
	return b.client.List(ctx, prefix, func(o s3.Object) error {
		if strings.HasSuffix(o.Key, "/") {
			return nil
		}
		return visit(strings.TrimPrefix(o.Key, prefix))
	})
}

func (b bucket) remove(ctx context.Context, path string) error { return b.client.Delete(ctx, path[1:]) }
