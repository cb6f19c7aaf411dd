package kafka

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// serveInBoot starts a node that never fsyncs by itself, and sees the given boot id: only another
// one tells a power cut from a crash.
func serveInBoot(t *testing.T, v *harness.Volume, addr, boot string) *harness.Node {
	dir := harness.WorkDir(t)
	id := filepath.Join(dir, "boot_id")
	harness.Must(t, os.WriteFile(id, []byte(boot), 0o600))
	wrap := []string{"unshare", "--mount", "sh", "-c", `mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"`, id}
	c := harness.Command(wrap, "serve", "--data", filepath.Join(v.Dir, "data"), "--flush", "interval:1h", "--kafka", addr, "--http", "127.0.0.1:0", "--ready-json")
	n := harness.Start(t, filepath.Join(dir, "stderr"), c)
	n.MustBeReady()
	return n
}

func TestEveryTransactionEndsWithItsOutcomeAfterAPowerCutWithoutFsync(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	v, addr := harness.NewVolume(t), harness.FreeAddr(t)
	n := serveInBoot(t, v, addr, "11111111-1111-1111-1111-111111111111")
	ctx, cancel := context.WithTimeout(t.Context(), harness.StillMax)
	defer cancel()
	client := func(opts ...kgo.Opt) *kgo.Client {
		return harness.NewClient(t, slices.Concat(harness.Patient(), opts, []kgo.Opt{kgo.SeedBrokers(addr)})...)
	}
	admin := kadm.NewClient(client())
	for topic, flush := range map[string]string{"committed": "interval:1h", "aborted": "interval:1h", "lost": "interval:1h", "open": "always"} {
		_, err := admin.CreateTopic(ctx, 1, 1, map[string]*string{"flush": &flush}, topic)
		harness.Must(t, err)
	}
	begin := func(topic string) *kgo.Client {
		c := client(kgo.TransactionalID(topic), kgo.DefaultProduceTopic(topic))
		harness.Must(t, c.BeginTransaction())
		harness.Must(t, c.ProduceSync(ctx, kgo.StringRecord("in a transaction")).FirstErr())
		return c
	}
	committing, aborting := begin("committed"), begin("aborted")
	volume, err := os.Open(v.Dir)
	harness.Must(t, err)
	harness.Must(t, unix.Syncfs(int(volume.Fd()))) // those records survive, as older ones would
	harness.Must(t, volume.Close())
	harness.Must(t, committing.EndTransaction(ctx, kgo.TryCommit))
	harness.Must(t, aborting.EndTransaction(ctx, kgo.TryAbort))
	harness.Until(t, "the coordinator is done with both", func() bool {
		all, err := admin.ListTransactions(ctx, nil, []string{"CompleteCommit", "CompleteAbort"})
		return err == nil && len(all) == 2
	})
	begin("open")
	damaged := begin("lost")

	harness.Halt(n)
	v.Pull()
	n.Kill()
	v.PlugIn()
	serveInBoot(t, v, addr, "22222222-2222-2222-2222-222222222222")

	if damaged.EndTransaction(ctx, kgo.TryCommit) == nil {
		t.Error("a transaction that may have lost records was committed")
	}
	for topic, want := range map[string][]string{"committed": {"in a transaction", "after"}, "aborted": {"after"}, "lost": {"after"}, "open": {"after"}} {
		c := client(kgo.DefaultProduceTopic(topic), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		harness.Must(t, c.ProduceSync(ctx, kgo.StringRecord("after")).FirstErr())
		var got []string
		for !slices.Contains(got, "after") && ctx.Err() == nil {
			c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
		}
		if !slices.Equal(got, want) {
			t.Fatalf("read %q from the topic %q, want %q", got, topic, want)
		}
	}
}
