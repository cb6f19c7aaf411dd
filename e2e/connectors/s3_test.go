package connectors

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const s3Conf = `a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = TAILDIR
a.sources.r.filegroups = f
a.sources.r.filegroups.f = %[1]s/in.log
a.sources.r.positionFile = %[1]s/position.json
a.sources.r.channels = c
a.channels.c.type = file
a.sinks.k.type = hdfs
a.sinks.k.channel = c
a.sinks.k.hdfs.path = %s
a.sinks.k.hdfs.fileType = DataStream
a.sinks.k.hdfs.rollInterval = 0
a.sinks.k.hdfs.rollSize = 0
a.sinks.k.hdfs.rollCount = %d
`

// s3Agent tails a file into a directory of the S3 peer.
type s3Agent struct {
	t           *testing.T
	store       *peers.S3
	dir, prefix string
	lines       int
}

const s3LineBytes = 1000

func newS3Agent(t *testing.T, rollCount int) *s3Agent {
	tier.Full(t)
	a := &s3Agent{t: t, store: peers.StartS3(t), dir: harness.WorkDir(t), prefix: rand.Text()}
	conf := fmt.Sprintf(s3Conf, a.dir, a.store.URL(a.prefix), rollCount)
	harness.WriteFile(t, filepath.Join(a.dir, "a.conf"), conf)
	return a
}

func (a *s3Agent) start(data string, env ...string) *harness.Node {
	c := harness.Command(nil, "agent", "-n", "a", "-f", filepath.Join(a.dir, "a.conf"), "--data", filepath.Join(a.dir, data), "--http", "127.0.0.1:0", "--ready-json")
	c.Env = append(append(a.store.Env(), "HOME="+a.dir), env...)
	n := harness.Start(a.t, filepath.Join(a.dir, "stderr"), c)
	n.MustBeReady()
	return n
}

func (a *s3Agent) add(lines int) {
	var text []byte
	for range lines {
		text = harness.AppendLine(text, a.lines, s3LineBytes)
		a.lines++
	}
	appendToFile(a.t, filepath.Join(a.dir, "in.log"), string(text))
}

func (a *s3Agent) expectEachLineOnce(data string) {
	seen := map[string]int{}
	for _, content := range a.store.Files(a.t, a.prefix) {
		for line := range bytes.Lines(content) {
			seen[string(line)]++
		}
	}
	for id := range a.lines {
		if count := seen[string(harness.AppendLine(nil, id, s3LineBytes))]; count != 1 || len(seen) != a.lines {
			a.t.Fatalf("line %d is in the store %d times; it has %d different lines, want %d", id, count, len(seen), a.lines)
		}
	}
	if uploads, staged := a.store.Uploads(a.t, a.prefix), harness.BytesIn(filepath.Join(a.dir, data, "staging")); len(uploads) > 0 || staged > 0 {
		a.t.Errorf("left behind: multipart uploads %q, %d staged bytes", uploads, staged)
	}
}

func TestS3SinkWaitsForAStoreThatWasKilledOrRefusesIt(t *testing.T) {
	a := newS3Agent(t, 100)
	a.add(250)
	n := a.start("data", "AWS_SECRET_ACCESS_KEY=mistyped")
	n.UntilReason("SignatureDoesNotMatch", "AWS_ACCESS_KEY_ID")
	n.Stop()
	n = a.start("data", "AWS_ACCESS_KEY_ID="+a.store.Values["readonly_access_key"], "AWS_SECRET_ACCESS_KEY="+a.store.Values["readonly_secret_key"])
	n.UntilReason("PutObject", "AccessDenied")
	n.Kill() // a stop would wait for the uploads
	n = a.start("data")
	harness.Until(t, "the staged files are uploaded", func() bool { return len(a.store.List(t, a.prefix)) >= 3 })
	n.Stop()
	n = a.start("data")
	a.add(50)
	n.UntilReady()
	a.store.Kill(t, "s3")
	a.add(500)
	n.UntilReason("connection refused")
	a.store.Restart(t, "s3")
	n.UntilReady()
	harness.Until(t, "all full files are uploaded", func() bool { return len(a.store.List(t, a.prefix)) >= 8 })
	n.Stop()
	a.start("data").Stop() // in case the last lines were still in the channel
	a.expectEachLineOnce("data")
	if n.Said("mistyped")+n.Said(a.store.SecretKey) > 0 {
		t.Error("a secret key is in the log")
	}
}

func TestS3SinkLeavesNoMultipartUploadAfterKills(t *testing.T) {
	const lines, kills = 20_000, 6 // a file has two parts
	a, caught := newS3Agent(t, lines), 0
	for i := range kills {
		n := a.start("data")
		a.add(lines + 1)
		staged := func() int { files, _ := filepath.Glob(a.dir + "/data/staging/a/k/*"); return len(files) }
		for deadline := time.Now().Add(harness.StillMax); (staged() < 2 || harness.BytesIn(a.dir+"/data/staging") < lines*s3LineBytes) && time.Now().Before(deadline); {
			time.Sleep(time.Millisecond)
		}
		time.Sleep(time.Duration(60+20*i) * time.Millisecond)
		n.Kill()
		caught += len(a.store.Uploads(t, a.prefix))
	}
	n := a.start("data")
	harness.Until(t, "all is uploaded or in the open file", func() bool {
		size := harness.BytesIn(a.dir + "/data/staging")
		for _, s := range a.store.List(t, a.prefix) {
			size += s
		}
		return size == harness.BytesIn(a.dir+"/in.log") && strings.HasPrefix(n.Get("/readyz"), "200")
	})
	n.Stop()
	if a.expectEachLineOnce("data"); caught == 0 {
		t.Error("no kill came during an upload")
	}
}

func TestABackupHoldsWhatIsStagedForS3(t *testing.T) {
	a := newS3Agent(t, 0)
	a.add(100)
	n := a.start("data")
	n.UntilReason("holds 100 events that are staged")
	for _, args := range [][]string{{"backup", a.dir + "/data", a.dir + "/backup"}, {"restore", a.dir + "/backup", a.dir + "/restored"}} {
		harness.ExpectExit(t, 0, "", args...)
	}
	n.Kill()
	a.start("restored").Stop()
	a.expectEachLineOnce("restored")
}
