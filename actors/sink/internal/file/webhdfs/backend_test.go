package webhdfs

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/testing/peers"
)

func TestTheInUseNameKeepsItsPrefixAndSuffix(t *testing.T) {
	long := strings.Repeat("é", 122)
	for _, c := range []struct{ inUse, final, want string }{
		{"d/_f.1.gz.tmp", "d/f.1.gz", "d/_f.1.gz.wTOKEN.tmp"},
		{"d/_f.1", "d/f.1", "d/_f.1.wTOKEN"},
		{"tmp/f.1.open", "f.1", "tmp/f.1.wTOKEN.open"},
		{"f.1", "f.1", "f.1.wTOKEN.tmp"},
		{"x" + long + ".1.tmp", "x" + long + ".1", "x" + long[:242] + ".wTOKEN.tmp"},
	} {
		if got := inUseName(file.Record{Path: c.inUse, Final: c.final, ID: "TOKEN"}); got != c.want {
			t.Errorf("in-use name for %q = %q, want %q", c.inUse, got, c.want)
		}
	}
}

// staged is a file that a test writes as the sink would.
type staged struct {
	file.Writer
	rec file.Record
}

func stage(t *testing.T, b *backend, name string) *staged {
	t.Helper()
	f := &staged{rec: file.Record{Store: b.Store(), Dir: b.Dir, Path: name + ".tmp", Final: name}}
	var err error
	f.Writer, err = b.Stage(t.Context(), &f.rec)
	check(t, err)
	return f
}

// commit writes and syncs text, and counts it if that worked.
func (f *staged) commit(t *testing.T, text string) error {
	_, err := f.Write(t.Context(), []byte(text))
	if err == nil {
		err = f.Sync(f.rec.Length + int64(len(text)))
	}
	if err == nil {
		f.rec.Length += int64(len(text))
	}
	return err
}

func (f *staged) publish(t *testing.T, b *backend) {
	t.Helper()
	check(t, f.Close())
	var err error
	eventually(t, "the file is published", func() bool {
		err = b.Publish(f.rec)
		return !errors.Is(err, file.ErrBusy)
	})
	check(t, err)
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	deadline := time.After(3 * time.Minute)
	for !done() {
		select {
		case <-deadline:
			t.Fatalf("waited in vain until %s", what)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func expectFiles(t *testing.T, b *backend, want map[string]string) {
	t.Helper()
	if got := contents(t, b); !maps.Equal(got, want) {
		t.Errorf("files %.200q, want %.200q", got, want)
	}
}

func TestWebHDFS(t *testing.T) {
	c := startCluster(t, peers.StartHDFS)
	for name, test := range map[string]func(*testing.T, cluster){
		"names arrive as they are":              namesArrive,
		"an existing file is not overwritten":   neverOverwrites,
		"a late append is not published":        lateAppend,
		"an erasure-coded directory works":      erasureCoded,
		"refusals name their cause":             refusals,
		"files belong to the impersonated user": impersonates,
	} {
		t.Run(name, func(t *testing.T) { test(t, c) })
	}
}

func namesArrive(t *testing.T, c cluster) {
	b := open(t, c.location(newDir()))
	names := []string{"a b", "a+b", "100%", "%41", "a;b", "a?b#c", "a&op=DELETE", "dt=1/日本", `a\b"c`, "{a}[b]"}
	want := map[string]string{}
	for _, name := range names {
		f := stage(t, b, name)
		check(t, f.commit(t, "name "))
		check(t, f.commit(t, name))
		f.publish(t, b)
		want[name] = "name " + name
	}
	expectFiles(t, b, want)
	listing := string(c.Run(t, "dfs", "-ls", "-R", "-C", b.Dir))
	for _, name := range names {
		if !strings.Contains(listing, b.Dir+"/"+name+"\n") {
			t.Errorf("Hadoop does not list %q:\n%s", name, listing)
		}
	}
}

func neverOverwrites(t *testing.T, c cluster) {
	b := open(t, c.location(newDir()))
	first, second := stage(t, b, "f"), stage(t, b, "f")
	check(t, errors.Join(first.commit(t, "first"), second.commit(t, "second")))
	first.publish(t, b)
	second.publish(t, b)
	check(t, b.Publish(second.rec))
	expectFiles(t, b, map[string]string{"f": "first", "f.1": "second"})
	if _, err := b.Stage(t.Context(), &file.Record{Dir: b.Dir, Path: "f.tmp", Final: "f"}); !errors.Is(err, file.ErrNameTaken) {
		t.Errorf("stage a name that exists: %v, want ErrNameTaken", err)
	}
}

// holdUpload stops the next upload before its body until release is closed. With started,
// its headers are sent, so that the DataNode opens the file; reached says that it is there.
func holdUpload(b *backend, started bool) (reached chan string, release chan struct{}) {
	reached, release = make(chan string, 1), make(chan struct{})
	next := b.client.Transport
	var used atomic.Bool
	b.client.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
		if r.ContentLength > 0 && !used.Swap(true) {
			wait := func() { reached <- r.URL.Port(); <-release }
			if started {
				r.Body, r.GetBody = io.NopCloser(io.MultiReader(io.LimitReader(r.Body, r.ContentLength/2), pause(wait), r.Body)), nil
			} else {
				wait()
			}
		}
		return next.RoundTrip(r)
	})
	return reached, release
}

type pause func()

func (p pause) Read([]byte) (int, error) { p(); return 0, io.EOF }

// A request of a killed agent can reach the DataNode after the next run has recovered the file.
func lateAppend(t *testing.T, c cluster) {
	at := c.location(newDir())
	old, b := open(t, at), open(t, at)
	f := stage(t, old, "f")
	check(t, f.commit(t, "committed"))
	rec := f.rec
	reached, release := holdUpload(old, false)
	late := make(chan error)
	go func() { late <- f.commit(t, " and late") }()
	<-reached

	// It arrives at the worst time: between the truncation and the last rename.
	next := b.client.Transport
	b.client.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
		if r.URL.Query().Get("destination") == path.Join(rec.Dir, rec.Final) {
			close(release)
			if err := <-late; !errors.Is(err, api.ErrUnavailable) {
				t.Errorf("the late append: %v, want ErrUnavailable", err)
			}
		}
		return next.RoundTrip(r)
	})
	_, err := b.Recover(rec)
	check(t, err)
	check(t, b.Publish(rec))
	expectFiles(t, b, map[string]string{"f": "committed"})
}

func erasureCoded(t *testing.T, c cluster) {
	b := open(t, c.location(newDir()))
	check(t, b.client.Mkdirs(t.Context(), b.Dir))
	c.Run(t, "ec", "-enablePolicy", "-policy", "XOR-2-1-1024k")
	c.Run(t, "ec", "-setPolicy", "-path", b.Dir, "-policy", "XOR-2-1-1024k")
	f, text := stage(t, b, "f"), strings.Repeat("0123456789", 300_000)
	check(t, errors.Join(f.commit(t, text), f.commit(t, "end")))
	f.publish(t, b)
	if got := c.Run(t, "dfs", "-cat", b.Dir+"/f"); string(got) != text+"end" {
		t.Errorf("Hadoop reads %d bytes, want the %d written", len(got), len(text)+3)
	}
}

func refusals(t *testing.T, c cluster) {
	b := open(t, c.location(newDir()))
	check(t, errors.Join(b.Check(), b.Verify(t.Context()), b.client.Mkdirs(t.Context(), b.Dir), b.Verify(t.Context())))
	expectFiles(t, b, nil)
	expect := func(what string, err error, want string) {
		t.Helper()
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want an error with %q", what, err, want)
		}
	}

	at := c.location(b.Dir + "/below")
	at.Auth.User = "alice"
	alice := open(t, at)
	expect("Check without permission", alice.Check(), "Permission denied: user=alice")
	expect("Verify without permission", alice.Verify(t.Context()), "Permission denied: user=alice")

	at = c.location(b.Dir)
	at.URL = new(*c.url)
	at.URL.Host = c.Values["nn.rpc"]
	expect("Check on the RPC port", open(t, at).Check(), "use the NameNode's HTTP port")

	c.Run(t, "dfsadmin", "-setSpaceQuota", "1", b.Dir)
	expect("commit over quota", stage(t, b, "f").commit(t, "x"), "DiskSpace quota")

	c.Run(t, "dfsadmin", "-safemode", "enter")
	defer c.Run(t, "dfsadmin", "-safemode", "leave")
	_, err := b.Stage(t.Context(), &file.Record{Dir: b.Dir, Path: "g.tmp", Final: "g"})
	expect("Stage in safe mode", err, "safe mode")
}

func impersonates(t *testing.T, c cluster) {
	at := c.location(newDir())
	check(t, open(t, at).client.Mkdirs(t.Context(), at.Dir))
	c.Run(t, "dfs", "-chown", "alice", at.Dir)
	at.Auth = file.Auth{User: "flume", ProxyUser: "alice"}
	b := open(t, at)
	f := stage(t, b, "f")
	check(t, errors.Join(f.commit(t, "one"), f.commit(t, "two")))
	f.publish(t, b)
	if got := string(c.Run(t, "dfs", "-stat", "%u %a %b", at.Dir+"/f")); got != "alice 644 6\n" {
		t.Errorf("owner, mode and size: %q, want alice 644 6", got)
	}
	at.Auth.User = "bob"
	if err := open(t, at).Check(); !strings.Contains(fmt.Sprint(err), "not allowed to impersonate") {
		t.Errorf("bob as alice: %v, want a refusal", err)
	}
}

func TestWritesGoOnAfterAFailoverAndWithoutADataNode(t *testing.T) {
	c := startCluster(t, peers.StartHDFSHA)
	b := open(t, c.location(newDir()))
	f := stage(t, b, "failover")
	check(t, f.commit(t, "before "))
	c.RestartNameNode(t, c.Failover(t))
	check(t, f.commit(t, "after"))
	f.publish(t, b)

	// The DataNode that holds the lease dies in the middle of an append.
	f = stage(t, b, "interrupted")
	check(t, f.commit(t, "committed"))
	reached, release := holdUpload(b, true)
	failed := make(chan error)
	go func() { failed <- f.commit(t, strings.Repeat("x", 8<<20)) }()
	dead := c.DataNodeAt(t, <-reached)
	eventually(t, "the DataNode has the lease", func() bool {
		return strings.Contains(string(c.Run(t, "dfsadmin", "-listOpenFiles", "-path", b.Dir)), f.rec.Path)
	})
	c.Kill(t, dead)
	defer c.RestartDataNode(t, dead)
	close(release)
	if err := <-failed; !errors.Is(err, api.ErrUnavailable) {
		t.Fatalf("append through a dead DataNode: %v, want ErrUnavailable", err)
	}

	b = open(t, b.Location) // the sink restarts
	if found, err := b.Recover(f.rec); err != nil || found.Size != f.rec.Length {
		t.Fatalf("Recover = %+v, %v; want the committed length", found, err)
	}
	want := map[string]string{"failover": "before after", "interrupted": "committed"}
	for i := range 10 {
		g := stage(t, b, fmt.Sprint("new", i))
		check(t, errors.Join(g.commit(t, "one "), g.commit(t, "two "), g.commit(t, "three")))
		g.publish(t, b)
		want[g.rec.Final] = "one two three"
	}
	f.publish(t, b)
	expectFiles(t, b, want)
	for _, name := range slices.Sorted(maps.Keys(want)) {
		if status, err := b.client.Stat(t.Context(), path.Join(b.Dir, name)); err != nil || status.Replication != 3 {
			t.Errorf("%s has replication %d (%v), want 3", name, status.Replication, err)
		}
	}
}
