package kafka

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func newKcat(t *testing.T) *harness.Kcat {
	t.Helper()
	if _, err := exec.LookPath("kcat"); err != nil {
		t.Skip("skipped: kcat is not installed")
	}
	return &harness.Kcat{Served: harness.ServeClients(t), T: t}
}

// thousand are the lines 1 to 1000.
func thousand() string {
	var b strings.Builder
	for i := range 1000 {
		fmt.Fprintln(&b, i+1)
	}
	return b.String()
}

func TestKcatProducesAndConsumesWithEveryCompression(t *testing.T) {
	tier.Long(t)
	k := newKcat(t)
	k.Run("", "-L")
	for _, codec := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		k.Run(thousand(), "-P", "-t", codec, "-p", "0", "-z", codec)
		k.Want(codec, k.Run("", "-C", "-t", codec, "-p", "0", "-o", "beginning", "-e", "-q"), thousand())
	}
	k.Run("k1\tv1\nk2\t\n", "-P", "-t", "h", "-p", "0", "-K", "\t", "-Z", "-H", "a=1", "-H", "b=2")
	k.Want("headers, keys and tombstones", k.Run("", "-C", "-t", "h", "-p", "0", "-o", "beginning", "-e", "-q", "-f", "%k:%S:%h;"), "k1:2:a=1,b=2;k2:-1:a=1,b=2;")
}

func TestKcatFindsOffsetsByNumberTailAndTime(t *testing.T) {
	tier.Medium(t)
	k := newKcat(t)
	k.Run(thousand(), "-P", "-t", "t", "-p", "0")
	k.Want("from an offset", k.Run("", "-C", "-t", "t", "-p", "0", "-o", "499", "-c", "3", "-q", "-f", "%s,"), "500,501,502,")
	k.Want("the tail", k.Run("", "-C", "-t", "t", "-p", "0", "-o", "-2", "-e", "-q", "-f", "%s,"), "999,1000,")
	time.Sleep(5 * time.Millisecond)
	between := time.Now().UnixMilli()
	time.Sleep(5 * time.Millisecond)
	k.Run("late\n", "-P", "-t", "t", "-p", "0")
	k.Want("from a time", k.Run("", "-C", "-t", "t", "-p", "0", "-o", fmt.Sprintf("s@%d", between), "-e", "-q"), "late\n")
	if got := k.Run("", "-Q", "-t", fmt.Sprintf("t:0:%d", between)); !strings.Contains(got, "offset 1000") {
		t.Errorf("the offset of a time: %q", got)
	}
}

func TestKcatProducesOnceAndInTransactions(t *testing.T) {
	tier.Long(t)
	k := newKcat(t)
	k.Run(thousand(), "-P", "-t", "idem", "-p", "0", "-X", "enable.idempotence=true")
	k.Want("idempotent", k.Run("", "-C", "-t", "idem", "-p", "0", "-o", "beginning", "-e", "-q"), thousand())
	for range 2 { // with the same id
		k.Run(thousand(), "-P", "-t", "txn", "-p", "0", "-X", "transactional.id=x")
	}
	k.Want("transactional", k.Run("", "-C", "-t", "txn", "-p", "0", "-o", "beginning", "-e", "-q", "-X", "isolation.level=read_committed"), thousand()+thousand())
	k.Run(thousand(), "-P", "-t", "acks", "-p", "0", "-X", "acks=0")
	harness.Until(t, "what was sent without acknowledgement is there", func() bool {
		return k.Run("", "-C", "-t", "acks", "-p", "0", "-o", "beginning", "-e", "-q") == thousand()
	})
}

func TestKcatsMessagesMayBeLargeButNotTooLarge(t *testing.T) {
	tier.Medium(t)
	k := newKcat(t)
	large, huge := filepath.Join(k.Dir, "large"), filepath.Join(k.Dir, "huge")
	for path, size := range map[string]int{large: 900_000, huge: 3_000_000} {
		if err := os.WriteFile(path, bytes.Repeat([]byte("x"), size), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	k.Run("", "-P", "-t", "big", "-p", "0", large)
	_, _ = k.Try("", "-P", "-t", "big", "-p", "0", "-X", "message.max.bytes=4000000", huge)
	k.Want("what is there", k.Run("", "-C", "-t", "big", "-p", "0", "-o", "beginning", "-e", "-q", "-f", "%S\n"), "900000\n")
}

func TestKcatsGroupsShareAndResume(t *testing.T) {
	tier.Long(t)
	k := newKcat(t)
	k.Run(thousand(), "-P", "-t", "shared", "-p", "0")
	member := func(group, strategy string, count int) string {
		return k.Run("", "-G", group, "-X", "auto.offset.reset=earliest", "-X", "session.timeout.ms=6000",
			"-X", "partition.assignment.strategy="+strategy, "-c", fmt.Sprint(count), "shared")
	}
	for _, strategy := range []string{"range", "roundrobin", "cooperative-sticky"} {
		k.Want(strategy, member("g-"+strategy, strategy, 1000), thousand())
	}
	k.Run("more\n", "-P", "-t", "shared", "-p", "0")
	k.Want("from the commit on", member("g-range", "range", 1), "more\n")

	// A second member makes the first one share.
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var errs [2]harness.SyncBuffer
	for i := range errs {
		c := exec.CommandContext(ctx, "kcat", "-b", k.Addr, "-G", "g2", "-X", "auto.offset.reset=earliest", "shared")
		c.Stdout, c.Stderr = nil, &errs[i]
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Wait() })
		harness.Until(t, "the member has joined", func() bool { return strings.Contains(errs[i].String(), "rebalanced") })
	}
	harness.Until(t, "the first member is told of the second", func() bool { return strings.Count(errs[0].String(), "rebalanced") >= 2 })
	cancel()
}
