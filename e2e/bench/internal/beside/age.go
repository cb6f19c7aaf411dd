package beside

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/load/measure"
)

var ageMetrics = []metric{
	{key: "fill_rate", title: "fill, batches a second"},
	{key: "fill_cpu", title: "fill until idle, CPU µs a batch"},
	{key: "written_share", title: "bytes written ÷ produced"},
	{key: "filled_anon", title: "anonymous memory after the fill, MB"},
	{key: "badger", title: "Badger's directory, MB"},
	{key: "store", title: "the data directory, MB"},
	{key: "clean_read", title: "clean start, MB read by system calls"},
	{key: "clean_disk", title: "clean start, MB read from disk"},
	{key: "clean_cpu", title: "clean start, CPU s"},
	{key: "idle_cpu", title: "idle, CPU ms a second"},
	{key: "idle_anon", title: "idle, anonymous memory, MB"},
	{key: "kill_read", title: "start after a kill, MB read by system calls"},
	{key: "kill_disk", title: "start after a kill, MB read from disk"},
	{key: "kill_cpu", title: "start after a kill, CPU s"},
}

// ageRun measures what one node costs as its store grows.
type ageRun struct {
	launcher
	client    client
	http      string
	node      *measure.Process
	stored    int // batches that were acknowledged
	killAfter int // batches
	began     time.Time
}

func ageStep(ctx context.Context, f *flag.FlagSet) func() error {
	a := &ageRun{client: client{topic: "age"}, began: time.Now()}
	a.commonFlags(f, "bench")
	from := f.Int("from", 1e6, "`batches` at the first measurement")
	to := f.Int("to", 10e6, "`batches` at the second")
	f.IntVar(&a.client.Partitions, "partitions", 20, "of the topic")
	f.DurationVar(&a.idle, "idle", 30*time.Second, "how long idle CPU is measured")
	return func() error {
		if *from < 1 || *to < 2**from || a.client.Partitions < 1 || a.idle <= 0 {
			return errors.New("-from, -partitions and -idle must be positive, and -to at least twice -from")
		}
		a.killAfter = *from/10 + 1
		var err error
		if a.dir, err = a.prepare(ctx, nil); err != nil {
			return err
		}
		if err = a.run(ctx, *from, *to); err != nil {
			err = fmt.Errorf("%w; the node's log is in %s", err, a.dir)
		}
		if a.node != nil {
			_ = a.node.Stop(0) // it says "killed"
		}
		return errors.Join(err, os.RemoveAll(a.dataDir()))
	}
}

func (a *ageRun) progress(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "[%4.0f s] %d batches: %s\n", time.Since(a.began).Seconds(), a.stored, fmt.Sprintf(format, args...))
}

func (a *ageRun) run(ctx context.Context, from, to int) error {
	addrs, err := a.freeAddrs(2)
	if err != nil {
		return err
	}
	c := &a.client
	c.Brokers, c.Nodes, a.http = addrs[:1], 1, addrs[1]
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	c.admin = kadm.NewClient(cl)
	if err := a.startNode(ctx); err != nil {
		return err
	}
	if err := c.createTopic(ctx); err != nil {
		return err
	}
	young, old := values{}, values{}
	if err := a.measureAt(ctx, from, young); err != nil {
		return err
	}
	if err := a.measureAt(ctx, to, old); err != nil {
		return err
	}
	table := fmt.Sprintf("| %d-byte batches in %d partitions | %d | %d | ratio |\n|---|--:|--:|--:|\n", tinyBatchBytes, c.Partitions, from, to)
	for _, m := range ageMetrics {
		table += fmt.Sprintf("| %s | %s | %s | %s |\n", m.title, formatNumber(young[m.key]), formatNumber(old[m.key]), formatNumber(old[m.key]/young[m.key]))
	}
	fmt.Print(table)
	return os.WriteFile(filepath.Join(a.dir, summaryFile), []byte(table), 0o644)
}

func (a *ageRun) measureAt(ctx context.Context, batches int, v values) error {
	if err := a.fillTo(ctx, batches, v); err != nil {
		return err
	}
	if err := a.node.Stop(5 * time.Minute); err != nil {
		return fmt.Errorf("stop the node: %w", err)
	}
	v["badger"] = allocated(filepath.Join(a.dataDir(), "badger")) / 1e6
	v["store"] = allocated(a.dataDir()) / 1e6
	if err := a.restart(ctx, "clean", v); err != nil {
		return err
	}
	node := a.client.Measured
	cpu := node.CPU()
	if !backoff.Sleep(ctx, a.idle) {
		return ctx.Err()
	}
	v["idle_cpu"] = (node.CPU() - cpu) * 1e3 / a.idle.Seconds()
	v["idle_anon"] = node.Anonymous() / 1e6
	if err := a.client.fill(ctx, a.killAfter, true); err != nil {
		return err
	}
	a.node.Kill()
	a.stored += a.killAfter
	return a.restart(ctx, "kill", v)
}

func (a *ageRun) fillTo(ctx context.Context, batches int, v values) error {
	added := float64(batches - a.stored)
	w := a.client.stopwatch()
	for a.stored < batches {
		n := min(fillStep, batches-a.stored)
		if err := a.client.fill(ctx, n, false); err != nil {
			return err
		}
		a.stored += n
		a.progress("filling to %d", batches)
	}
	v["fill_rate"] = added / time.Since(w.began).Seconds()
	if err := awaitQuiet(ctx, w.servers, a.quiet); err != nil {
		return err
	}
	v["fill_cpu"] = w.serverCPU() * 1e6 / added
	v["written_share"] = w.diskWritten() / added / tinyBatchBytes
	v["filled_anon"] = w.servers.Anonymous() / 1e6
	a.progress("idle; bytes written ÷ produced %s", formatNumber(v["written_share"]))
	return nil
}

// restart measures a start with a cold page cache, so that reads of mapped files count too.
func (a *ageRun) restart(ctx context.Context, kind string, v values) error {
	if err := errors.Join(syncDisk(a.dataDir()), dropFromCache(a.dataDir())); err != nil {
		return err
	}
	if err := a.startNode(ctx); err != nil {
		return err
	}
	var end position
	limited, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	err := until(limited, "the partitions", func() (err error) {
		end, err = a.client.end(limited)
		return err
	})
	if err != nil {
		return err
	}
	if end.records < a.stored {
		return fmt.Errorf("%d batches were acknowledged, and the topic has %d", a.stored, end.records)
	}
	node := a.client.Measured
	v[kind+"_read"] = node.Read() / 1e6
	v[kind+"_disk"] = node.DiskRead() / 1e6
	v[kind+"_cpu"] = node.CPU() + node.ChildrenCPU()
	a.progress("start (%s) read %s MB in %s CPU s", kind, formatNumber(v[kind+"_read"]), formatNumber(v[kind+"_cpu"]))
	return nil
}

// startNode returns when the node is healthy.
func (a *ageRun) startNode(ctx context.Context) (err error) {
	alive, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	command := []string{a.sluice, "serve", "--node", "n1", "--data", a.dataDir(), "--kafka", a.client.Brokers[0], "--http", a.http}
	if a.node, err = measure.Start(command, "", filepath.Join(a.dir, "sluice.log"), fail); err != nil {
		return err
	}
	a.client.Measured = measure.Processes{a.node.PID}
	out, err := exec.CommandContext(alive, a.sluice, "cluster", "health", "--wait", "10m", "--server", "http://"+a.http).CombinedOutput()
	if err != nil {
		return fmt.Errorf("wait for a healthy node: %w: %s", errors.Join(context.Cause(alive), err), out)
	}
	return nil
}

// allocated is the bytes that the readable files below dir take on disk.
func allocated(dir string) (bytes float64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error { // it returns only this function's errors
		if err == nil {
			bytes += float64(info.Sys().(*syscall.Stat_t).Blocks) * 512
		}
		return nil
	})
	return bytes
}
