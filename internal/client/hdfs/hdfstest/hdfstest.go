// Package hdfstest gives tests a real HDFS, and Hadoop's own client to check the results.
package hdfstest

import (
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os/exec"
	"path"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/hdfs"
)

// Cluster is a running peer, "hdfs" or "hdfs-ha".
type Cluster struct {
	Servers
	Dir       string // the peer's state and logs
	command   string
	Conf      hadoopconf.Conf
	Authority string
}

// Servers controls a peer's processes. A *peers.Peer does.
type Servers interface {
	Kill(t testing.TB, server string)
	Restart(t testing.TB, server string)
	PID(t testing.TB, server string) int
}

// Connect returns the cluster of a peer with these Values.
func Connect(t testing.TB, servers Servers, values map[string]string) *Cluster {
	t.Helper()
	conf, err := hadoopconf.LoadFrom([]string{values["conf"]}, "core-site.xml", "hdfs-site.xml")
	if err != nil {
		t.Fatal(err)
	}
	return &Cluster{Servers: servers, Dir: path.Dir(values["conf"]), command: values["hadoop"], Conf: conf, Authority: strings.TrimPrefix(values["url"], "hdfs://")}
}

// Client returns a client that is closed with the test. change may be nil.
func (c *Cluster) Client(t testing.TB, change func(*hdfs.Config)) *hdfs.Client {
	t.Helper()
	cfg, err := hdfs.Configure(c.Conf, c.Authority)
	if err != nil {
		t.Fatal(err)
	}
	if change != nil {
		change(&cfg)
	}
	client := hdfs.New(cfg)
	t.Cleanup(client.Close)
	return client
}

// Hadoop runs one of Hadoop's commands, such as "dfs", "-cat", "/a", and returns its output.
func (c *Cluster) Hadoop(t testing.TB, args ...string) []byte {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.Command(c.command, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("hadoop %q: %v\n%s%s", args, err, &stderr, out[:min(len(out), 2000)])
	}
	return out
}

// NewDir returns the name of a directory that does not exist.
func NewDir() string { return "/test/" + rand.Text()[:10] }

// Files returns the contents of all files below dir, by path.
func Files(t testing.TB, client *hdfs.Client, dir string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	Walk(t, client, dir, func(name string) { files[name] = Read(t, client, name, 0) })
	return files
}

// Walk calls visit with the path of each file below dir, which need not exist.
func Walk(t testing.TB, client *hdfs.Client, dir string, visit func(name string)) {
	t.Helper()
	err := client.List(t.Context(), dir, func(info hdfs.FileInfo) error {
		if name := path.Join(dir, info.Name); info.Type == fs.ModeDir {
			Walk(t, client, name, visit)
		} else {
			visit(name)
		}
		return nil
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
}

// Read returns a file from offset on.
func Read(t testing.TB, client *hdfs.Client, name string, offset int64) []byte {
	t.Helper()
	r, err := client.Open(t.Context(), name, offset)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Close() }()
	content, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return content
}
