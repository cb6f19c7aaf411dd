package webhdfs

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/webhdfs"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// cluster is a real HDFS.
type cluster struct {
	*peers.HDFS
	url  *url.URL
	conf hadoopconf.Conf
}

func startCluster(t *testing.T, start func(testing.TB, ...string) *peers.HDFS) cluster {
	tier.Full(t)
	c := cluster{HDFS: start(t)}
	var err error
	if c.url, err = url.Parse(c.WebURL); err != nil {
		t.Fatal(err)
	}
	if c.conf, err = hadoopconf.LoadFrom([]string{c.ConfDir}, "core-site.xml", "hdfs-site.xml"); err != nil {
		t.Fatal(err)
	}
	return c
}

func newDir() string { return "/webhdfs-test/" + newToken() }

// location is a directory of the cluster, for its superuser.
func (c cluster) location(dir string) file.Location {
	return file.Location{
		URL: c.url, Dir: dir, Hadoop: c.conf, Auth: file.Auth{User: "hdfs"}, Timeout: 30 * time.Second,
		Replays: true, MakeDir: true, Log: slog.New(slog.DiscardHandler),
	}
}

func open(t *testing.T, at file.Location) *backend {
	t.Helper()
	b, err := Open(at)
	check(t, err)
	t.Cleanup(b.Close)
	return b.(*backend)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// walk calls visit for each file below dir.
func walk(ctx context.Context, client *webhdfs.Client, dir string, visit func(name string) error) error {
	return client.List(ctx, dir, func(s webhdfs.FileStatus) error {
		if s.IsDir() {
			return walk(ctx, client, path.Join(dir, s.Name), visit)
		}
		return visit(path.Join(dir, s.Name))
	})
}

// contents returns the files below the backend's directory, by their relative names.
func contents(t *testing.T, b *backend) map[string]string {
	t.Helper()
	defer b.client.Close()
	files := map[string]string{}
	if _, err := b.client.Stat(t.Context(), b.Dir); errors.Is(err, fs.ErrNotExist) {
		return files
	}
	check(t, walk(t.Context(), b.client, b.Dir, func(name string) error {
		r, err := b.client.Open(t.Context(), name, 0)
		if err != nil {
			return err
		}
		data, err := io.ReadAll(r)
		files[strings.TrimPrefix(name, b.Dir+"/")] = string(data)
		return errors.Join(err, r.Close())
	}))
	return files
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// suiteBackend lets the crash suite fail each request, and see what writers still hold.
type suiteBackend struct {
	*backend
	mu      sync.Mutex
	writers []*writer
}

func openForSuite(at file.Location, down *atomic.Bool, fault func() error) (*suiteBackend, error) {
	opened, err := Open(at)
	if err != nil {
		return nil, err
	}
	b := opened.(*backend)
	next := b.client.Transport
	b.client.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
		if down.Load() {
			return &http.Response{StatusCode: http.StatusInternalServerError, Body: http.NoBody}, nil
		}
		resp, err := next.RoundTrip(r)
		// A crash after each change; one before it is the same as one after the last.
		if err == nil && r.Method != http.MethodGet && resp.StatusCode != http.StatusTemporaryRedirect && r.URL.Query().Get("op") != "MKDIRS" {
			if err := fault(); err != nil {
				return nil, errors.Join(err, resp.Body.Close())
			}
		}
		return resp, err
	})
	return &suiteBackend{backend: b}, nil
}

func (b *suiteBackend) Stage(ctx context.Context, rec *file.Record) (file.Writer, error) {
	w, err := b.backend.Stage(ctx, rec)
	if err == nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.writers = append(b.writers, w.(*writer))
	}
	return w, err
}

// addBuffered adds to files what was delivered and waits for a commit.
func (b *suiteBackend) addBuffered(files map[string]string, dir string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, w := range b.writers {
		w.mu.Lock()
		if len(w.buffer) > 0 {
			files[strings.TrimPrefix(w.path, dir+"/")] += string(w.buffer)
		}
		w.mu.Unlock()
	}
}
