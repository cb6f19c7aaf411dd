// Package s3 is the Backend of the hdfs sink for S3-compatible stores.
//
// An object cannot grow, and a sink commits many times a second. So a file is written and
// synced in a local staging directory, and uploaded in the background once it is closed.
// The object carries the file's ID, by which a repeated upload finds that it is done. The
// sink keeps the file's record until the object exists and the staging file is gone.
package s3

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/client/s3"
)

type backend struct {
	file.Location
	client  *s3.Client
	staging *staging
	store   *storeHealth
	screen  *screen
	uploads *uploadQueue
	caveats []string // of the last Verify
}

// Open is a file.Open. It waits for no connection, and neither does Recover.
func Open(at file.Location) (file.Backend, error) {
	config, err := s3.Configure(at.URL, at.Hadoop, at.Timeout)
	if err != nil {
		return nil, err
	}
	return open(at, config, defaultBacklog)
}

func open(at file.Location, config s3.Config, limit backlog) (file.Backend, error) {
	client, err := s3.New(config)
	if err != nil {
		return nil, err
	}
	b := &backend{Location: at, client: client, store: &storeHealth{client: client, prefix: keyPrefix(at.Dir), pinged: make(chan struct{})}}
	b.screen = &screen{client: client, health: b.store, verdicts: map[string]verdict{}, stuck: map[string]*stuckDir{}}
	if !at.VerifyOnly {
		if b.staging, err = openStaging(at.StagingDir, at.StagingCipher); err != nil {
			return nil, err
		}
		at.Log.Info("S3 bucket configured", "bucket", config.Bucket, "endpoint", config.Endpoint.String(), "region", config.Region,
			"credentials", config.CredentialSource, "staging", at.StagingDir)
	}
	var opened file.Backend = b
	conditional := &conditionalWrites{client: client, key: b.store.prefix + conditionalProbe, log: at.Log, known: map[bool]bool{}}
	attempt := uploader{client, b.staging, at.Log, at.Lost, conditional}.publish
	if at.Portable {
		opened, attempt = portableBackend{b}, portableBackend{b}.complete
	}
	b.uploads = newUploadQueue(at.Background, at.Log, limit, config.Timeout, client.Uploading, func(ctx context.Context, u *upload) error {
		err := attempt(ctx, u)
		b.screen.observe(objectKey(u.rec), err)
		return err
	})
	b.uploads.keysVary = at.Varies
	if !at.VerifyOnly {
		b.uploads.start(func() { b.store.watch(b.uploads.ctx) })
	}
	return opened, nil
}

func (b *backend) UploadProblem() error { return b.uploads.problem() }

func (b *backend) Check() error {
	if err := b.uploads.problem(); err != nil {
		return err
	}
	return b.store.problem(b.uploads.ctx)
}

// admit allows no new file while the store fails, so that the channel holds the events.
func (b *backend) admit(ctx context.Context) error {
	err := b.uploads.outage()
	if err == nil {
		err = b.store.ready(ctx)
	}
	if err == nil {
		err = b.uploads.awaitRoom(ctx)
	}
	if err != nil {
		return refused{unavailable{err}}
	}
	return nil
}

// Stage does not ask whether the name is free: only the upload can tell.
func (b *backend) Stage(ctx context.Context, rec *file.Record) (file.Writer, error) {
	if rec.Original != nil { // it takes no new events, so it need not wait for the store
		rec.ID = repackedID(*rec.Original)
		return &writer{backend: b, path: b.staging.path(rec.ID)}, nil
	}
	if err := b.admit(ctx); err != nil {
		return nil, err
	}
	rec.ID = rand.Text()
	if rec.Path == rec.Final {
		rec.Path += ".tmp" // only tells the sink that there is something to publish
	}
	return &writer{backend: b, path: b.staging.path(rec.ID)}, nil
}

func (b *backend) Publish(rec file.Record) error { return b.uploads.publish(rec) }

// Discard has nothing to do in the store, which sees a file only after Publish.
func (b *backend) Discard(rec file.Record) error { return b.staging.remove(rec.ID) }

func (b *backend) SyncNames() error {
	if b.staging == nil {
		return nil
	}
	return b.staging.sync()
}

func (b *backend) Recover(rec file.Record) (file.Recovered, error) {
	size, err := b.staging.size(rec.ID)
	replaced := rec.Output != nil && rec.Output.Renaming
	switch {
	case errors.Is(err, fs.ErrNotExist) && rec.Renaming && !rec.Rows && !replaced:
		size = rec.Length // probably published: the upload asks the store
	case errors.Is(err, fs.ErrNotExist):
		if rec.Renaming && !replaced { // the sink would take it for converted
			b.Log.Error("staging file is missing; its committed events are not delivered again", "staging", b.staging.path(rec.ID), "committed", rec.Length)
		}
		return file.Recovered{}, nil
	case err != nil:
		return file.Recovered{}, err
	}
	b.uploads.noteRecovered(rec.ID)
	if size <= rec.Length || !b.Replays {
		return file.Recovered{Path: rec.Path, Size: size}, nil
	}
	return file.Recovered{Path: rec.Path, Size: rec.Length, Dropped: size - rec.Length}, b.staging.truncate(rec.ID, rec.Length)
}

func (b *backend) Close() {
	if left := b.uploads.close(); left.files > 0 {
		b.Log.Warn("closed files are not uploaded yet; the sink's next start uploads them", "files", left.files, "staging", b.StagingDir)
	}
	b.client.Close()
}

// unavailable makes an error match api.ErrUnavailable without lengthening its text.
type unavailable struct{ error }

func (u unavailable) Unwrap() []error { return []error{u.error, api.ErrUnavailable} }

// refused also matches file.ErrBusy: a conversion that waits for Stage tries again soon.
type refused struct{ error }

func (r refused) Unwrap() []error { return []error{r.error, file.ErrBusy} }

func stagingError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("stage file for S3: %w", err)
}

const (
	idInName      = 8   // characters of a file's ID in its alternative key
	keptOfLongKey = 300 // bytes at the end, which hold the file's name
)

// keyPrefix is what the keys in a directory begin with.
func keyPrefix(dir string) string { return strings.TrimLeft(strings.TrimSuffix(dir, "/")+"/", "/") }

// objectKey is where a file is published. Header values can make a path that is too long
// or not UTF-8. The store would refuse it for ever and so block the sink.
func objectKey(rec file.Record) string {
	key := strings.ToValidUTF8(keyPrefix(rec.Dir)+rec.Final, "_")
	const limit = s3.MaxKeyBytes - len("-") - idInName
	if len(key) <= limit {
		return key
	}
	sum := fmt.Sprintf("~%08x~", crc32.ChecksumIEEE([]byte(key)))
	return strings.ToValidUTF8(key[:limit-keptOfLongKey-len(sum)]+sum+key[len(key)-keptOfLongKey:], "")
}

var fileNumber = regexp.MustCompile(`^.*\.\d{10,}`)

// alternativeKey is where a file goes whose key is taken. It keeps the extension, by
// which readers choose a codec.
func alternativeKey(rec file.Record) string { return keyWith(rec, rec.ID) }

// uniqueKey is where a file goes if the sink cannot make sure that a key is free. Nothing but
// these very events has it, not even the shorter copy of the file in a restored backup.
func uniqueKey(rec file.Record) string {
	id, length := originalOf(rec.ID, rec.Length)
	sum := sha256.Sum256(fmt.Append(nil, id, " ", length))
	return keyWith(rec, base32.StdEncoding.EncodeToString(sum[:]))
}

func keyWith(rec file.Record, id string) string {
	dir, name := path.Split(objectKey(rec))
	stem := fileNumber.FindString(name)
	stem = cmp.Or(stem, name)
	return dir + stem + "-" + strings.ToLower(id[:min(len(id), idInName)]) + name[len(stem):]
}
