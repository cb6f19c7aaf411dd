package peers

import (
	"bytes"
	"context"
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// S3 is the peer s3 or minio, whose one server is also called s3. Its methods use rclone, which
// shares no code with sluice's client. Paths are keys or directories within Bucket.
type S3 struct {
	*Peer
	Endpoint             string // http://127.0.0.1:PORT
	Bucket               string
	AccessKey, SecretKey string
}

// StartS3 starts a store with an empty bucket.
func StartS3(t testing.TB) *S3 {
	t.Helper()
	return s3Of(Start(t, "s3"))
}

// StartMinIO is StartS3 with another implementation of the store.
func StartMinIO(t testing.TB) *S3 {
	t.Helper()
	return s3Of(Start(t, "minio"))
}

func s3Of(p *Peer) *S3 {
	return &S3{p, p.Values["endpoint"], p.Values["bucket"], p.Values["access_key"], p.Values["secret_key"]}
}

// URL is a path as hdfs.path or spoolDir takes it.
func (s *S3) URL(path string) string {
	return "s3a://" + s.Bucket + "/" + strings.TrimPrefix(path, "/")
}

// Env returns the variables (NAME=VALUE) that lead sluice to this store.
func (s *S3) Env() []string {
	return []string{
		"AWS_ENDPOINT_URL=" + s.Endpoint, "AWS_ENDPOINT_URL_S3=" + s.Endpoint, "AWS_REGION=us-east-1",
		"AWS_ACCESS_KEY_ID=" + s.AccessKey, "AWS_SECRET_ACCESS_KEY=" + s.SecretKey, "AWS_SESSION_TOKEN=", "AWS_PROFILE=",
	}
}

// Remote is a path as rclone takes it.
func (s *S3) Remote(path string) string {
	return "peer:" + s.Bucket + "/" + strings.TrimPrefix(path, "/")
}

// Rclone runs rclone and returns its output.
func (s *S3) Rclone(t testing.TB, args ...string) []byte {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(s.Home, "env", "bin", "rclone"), append([]string{"--quiet", "--config="}, args...)...)
	cmd.Env = []string{
		"HOME=" + s.Dir, "RCLONE_CONFIG_PEER_TYPE=s3", "RCLONE_CONFIG_PEER_PROVIDER=SeaweedFS", "RCLONE_CONFIG_PEER_ENDPOINT=" + s.Endpoint,
		"RCLONE_CONFIG_PEER_ACCESS_KEY_ID=" + s.AccessKey, "RCLONE_CONFIG_PEER_SECRET_ACCESS_KEY=" + s.SecretKey,
		"RCLONE_CONFIG_PEER_ENV_AUTH=false", "RCLONE_CONFIG_PEER_NO_CHECK_BUCKET=true", "AWS_EC2_METADATA_DISABLED=true",
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("rclone %s: %v\n%s", strings.Join(args, " "), err, &stderr)
	}
	return out
}

// List returns the sizes of the objects below dir, by their paths relative to it.
func (s *S3) List(t testing.TB, dir string) map[string]int64 {
	t.Helper()
	var entries []struct {
		Path string
		Size int64
	}
	if err := json.Unmarshal(s.Rclone(t, "lsjson", "-R", "--fast-list", "--files-only", "--no-modtime", "--no-mimetype", s.Remote(dir)), &entries); err != nil {
		t.Fatal(err)
	}
	sizes := map[string]int64{}
	for _, e := range entries {
		sizes[e.Path] = e.Size
	}
	return sizes
}

// Files returns the contents of the objects below dir, by their paths relative to it.
func (s *S3) Files(t testing.TB, dir string) map[string][]byte {
	t.Helper()
	local := t.TempDir()
	s.Rclone(t, "copy", "--fast-list", s.Remote(dir), local)
	files := map[string][]byte{}
	err := fs.WalkDir(os.DirFS(local), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[path], err = os.ReadFile(filepath.Join(local, path))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// Put stores an object.
func (s *S3) Put(t testing.TB, key string, content []byte) {
	t.Helper()
	local := filepath.Join(t.TempDir(), "content")
	if err := os.WriteFile(local, content, 0o600); err != nil {
		t.Fatal(err)
	}
	s.Rclone(t, "copyto", local, s.Remote(key))
}

// Uploads returns the keys of the unfinished multipart uploads below dir, without the empty
// ones by which a sink probes a name.
func (s *S3) Uploads(t testing.TB, dir string) (keys []string) {
	t.Helper()
	var byBucket map[string][]struct{ Key string }
	if err := json.Unmarshal(s.Rclone(t, "backend", "list-multipart-uploads", s.Remote("")), &byBucket); err != nil {
		t.Fatal(err)
	}
	for _, u := range byBucket[s.Bucket] {
		if strings.HasPrefix(u.Key, strings.TrimPrefix(dir, "/")) && !strings.Contains(u.Key, ".sluice-probe") {
			keys = append(keys, u.Key)
		}
	}
	return keys
}
