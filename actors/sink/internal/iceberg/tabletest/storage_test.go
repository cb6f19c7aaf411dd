package tabletest_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestMain(m *testing.M) {
	peers.Isolate()
	m.Run()
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, o storage.Options) *storage.Stores {
	stores := storage.New(o)
	t.Cleanup(stores.Close)
	return stores
}

func section(text string) *io.SectionReader {
	return io.NewSectionReader(strings.NewReader(text), 0, int64(len(text)))
}

func TestEveryStoreKeepsTheContract(t *testing.T) {
	realS3 := func(start func(testing.TB) *peers.S3) func(*testing.T) string {
		return func(t *testing.T) string {
			tier.Full(t)
			store := start(t)
			for _, variable := range store.Env() {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			return store.URL("w")
		}
	}
	for name, start := range map[string]func(*testing.T) string{
		"a bare path": func(t *testing.T) string { return t.TempDir() },
		"Java's file": func(t *testing.T) string { return "file:" + t.TempDir() },
		"s3": func(t *testing.T) string {
			s3test.Start(t).Use(t)
			return "s3n://lake/w"
		},
		"MinIO":     realS3(peers.StartMinIO),
		"SeaweedFS": realS3(peers.StartS3),
		"HDFS": func(t *testing.T) string {
			tier.Full(t)
			peer := peers.Start(t, "hdfs")
			t.Setenv("HADOOP_CONF_DIR", peer.Values["conf"])
			return peer.Values["url"] + "/test/w"
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := start(t) + "/a%20b c"
			files := open(t, storage.Options{}).Files(nil)
			checkReadsAndWrites(t, files, dir)
			checkOneWriterWins(t, files, dir)
		})
	}
}

func checkReadsAndWrites(t *testing.T, files storage.Files, dir string) {
	ctx := t.Context()
	list := func() (names []string) {
		noError(t, files.List(ctx, dir, func(name string) error { names = append(names, name); return nil }))
		return slices.Sorted(slices.Values(names))
	}
	if _, err := files.ReadAll(ctx, dir+"/f"); !errors.Is(err, fs.ErrNotExist) || list() != nil {
		t.Fatalf("a missing directory: read gives %v, and it lists %q", err, list())
	}
	large := strings.Repeat("0123456789", 30_000)
	for range 2 {
		noError(t, files.Create(ctx, dir+"/f", section(large)))
	}
	noError(t, files.Create(ctx, dir+"/below/g", section("x")))
	for _, content := range []string{"1", "", "22"} {
		noError(t, files.Replace(ctx, dir+"/hint", []byte(content)))
		if got, err := files.ReadAll(ctx, dir+"/hint"); err != nil || string(got) != content {
			t.Errorf("replaced by %q: read %q, %v", content, got, err)
		}
	}
	f, err := files.Open(ctx, dir+"/f", int64(len(large)))
	noError(t, err)
	got := make([]byte, 5)
	if n, err := f.ReadAt(got, int64(len(large))-3); err != io.EOF || string(got[:n]) != "789" {
		t.Errorf("read beyond the end: %q, %v", got[:n], err)
	}
	noError(t, f.Close())
	if names := list(); !slices.Equal(names, []string{"f", "hint"}) {
		t.Errorf("listed %q, want f and hint", names)
	}
	for range 2 {
		noError(t, files.Delete(ctx, dir+"/f"))
	}
	if names := list(); len(names) != 1 {
		t.Errorf("listed %q after deleting f", names)
	}
}

func checkOneWriterWins(t *testing.T, files storage.Files, dir string) {
	errs := task.Map([]byte("abcdef"), func(writer byte) error {
		return files.CreateExclusive(t.Context(), dir+"/v1", []byte{writer})
	})
	content, err := files.ReadAll(t.Context(), dir+"/v1")
	noError(t, err)
	for i, err := range errs {
		if won := content[0] == byte('a'+i); won && err != nil || !won && !errors.Is(err, fs.ErrExist) {
			t.Errorf("writer %c got %v, and the file has %s", 'a'+i, err, content)
		}
	}
}

func TestALostAnswerIsNoConflict(t *testing.T) {
	server := s3test.Start(t)
	server.Use(t)
	files := open(t, storage.Options{}).Files(nil)
	var readable atomic.Bool
	server.SetFault(func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		switch {
		case r.Method == http.MethodPut: // as the client's second attempt is answered
			store.ServeHTTP(httptest.NewRecorder(), r)
			s3test.Refuse(w, http.StatusPreconditionFailed, "PreconditionFailed")
		case readable.Load():
			store.ServeHTTP(w, r)
		default:
			s3test.Refuse(w, http.StatusForbidden, "AccessDenied")
		}
	})
	if err := files.CreateExclusive(t.Context(), "s3://lake/v1", []byte("ours")); err == nil || errors.Is(err, fs.ErrExist) {
		t.Errorf("the file cannot be read back: got %v, want an unknown outcome", err)
	}
	readable.Store(true)
	noError(t, files.CreateExclusive(t.Context(), "s3://lake/v2", []byte("ours")))
}

func TestVendedKeysReplaceTheNodesOwn(t *testing.T) {
	server, other := s3test.Start(t), s3test.Start(t)
	other.Use(t)
	t.Setenv("AWS_ACCESS_KEY_ID", "own")
	t.Setenv("AWS_SESSION_TOKEN", "own")
	token := ""
	files := open(t, storage.Options{}).VendedFiles(func(context.Context, string) map[string]string {
		return map[string]string{
			"s3.access-key-id": s3test.AccessKey, "s3.secret-access-key": "s", "s3.session-token": token,
			"s3.endpoint": server.URL, "client.region": "eu-north-1", "s3.path-style-access": "true",
		}
	})
	for i := range 70 { // more than the clients that are kept
		key := fmt.Sprint("f", i)
		noError(t, files.Create(t.Context(), "s3://lake/"+key, section("x")))
		if h := server.Header(key); h.Get("X-Amz-Security-Token") != token || !strings.Contains(h.Get("Authorization"), "/eu-north-1/") {
			t.Fatalf("with the token %q the request has %v", token, h)
		}
		token = key
	}
}

func TestLocalFilesFollowTheUmaskAndLoseHadoopsChecksum(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o002))
	dir := t.TempDir() + "/metadata"
	files := open(t, storage.Options{}).Files(nil)
	noError(t, files.CreateExclusive(t.Context(), dir+"/v1", nil))
	noError(t, os.WriteFile(dir+"/.hint.crc", nil, 0o600))
	noError(t, files.Replace(t.Context(), dir+"/hint", nil))
	var modes bytes.Buffer
	noError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, _ error) error {
		info, err := entry.Info()
		fmt.Fprintf(&modes, "%s %o, ", name, info.Mode().Perm())
		return err
	}))
	if want := ". 775, hint 664, v1 664, "; modes.String() != want {
		t.Errorf("got %s want %s", &modes, want)
	}
}

func TestConfinedFilesStayInTheirDirectories(t *testing.T) {
	root := t.TempDir()
	files := open(t, storage.Options{Confined: true, LocalDirs: []string{"", "a-name", "file://" + root + "/lake"}}).Files(nil)
	noError(t, files.Replace(t.Context(), root+"/lake/t/f", nil))
	for _, location := range []string{"/f", "/lake2/f", "/lake/../f"} {
		if err := files.Replace(t.Context(), "file:"+root+location, nil); err == nil {
			t.Errorf("%s was written", location)
		}
	}
}

func TestWithinKnowsEverySpelling(t *testing.T) {
	for _, c := range []struct {
		location, dir string
		want          bool
	}{
		{"s3a://b/t/data/f", "s3://b/t", true},
		{"s3://b/f", "s3://b", true},
		{"s3://b/t2/f", "s3://b/t", false},
		{"s3://c/t/f", "s3://b/t", false},
		{"file:/t/f", "file:///t/", true},
		{"/t/f", "file:/t", true},
		{"/t/../f", "/t", false},
		{"hdfs://a/t/f", "hdfs://b/t", false},
		{"hdfs:///t/f", "/t", false},
		{"gs://b/t/f", "gs://b/t", false},
	} {
		if got := storage.Within(c.location, c.dir); got != c.want {
			t.Errorf("%s within %s: got %v", c.location, c.dir, got)
		}
	}
}
