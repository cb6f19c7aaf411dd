package beside

import (
	"bufio"
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/load/loadgen"
	"github.com/sluicehq/sluice/internal/load/measure"
)

// application is one run of an everyday load: clients that repeat their work until it ends.
// Only the goroutine that starts the load adds clients and checks. A failure ends ctx.
type application struct {
	*client
	ctx     context.Context
	running context.Context // ends with the measurement
	loops   sync.WaitGroup
	clients []*kgo.Client
	checks  []func() error // of the output, once the loops have ended

	operations atomic.Int64

	mu    sync.Mutex
	waits measure.Latencies
}

// everyday runs the workload's application, and counts its operations after the warm-up.
func (c *client) everyday(ctx context.Context) error {
	running, stop := context.WithCancel(ctx)
	defer stop()
	a := &application{client: c, ctx: ctx, running: running}
	if err := c.settle(); err != nil {
		return err
	}
	if err := applications[c.Application](a); err != nil {
		return err
	}
	backoff.Sleep(ctx, c.Warm)
	a.take()
	w := c.stopwatch()
	backoff.Sleep(ctx, c.Span)
	a.report(w)
	stop()
	a.loops.Wait()

	var errs []error
	for _, check := range a.checks {
		errs = append(errs, check())
	}
	for _, cl := range a.clients {
		cl.Close()
	}
	return errors.Join(errs...)
}

func (a *application) report(w stopwatch) {
	operations, waits := a.take()
	seconds, cpu := time.Since(w.began).Seconds(), w.serverCPU()
	if operations == 0 {
		a.fail(fmt.Errorf("nothing was completed in %v; raise -everyday", a.Span))
		return
	}
	a.values["per_s"], a.values["cpu_us"] = operations/seconds, cpu*1e6/operations
	a.values["server_cores"], a.values["jit_share"] = cpu/seconds, w.jitShare()
	if len(waits) > 0 {
		a.values.percentiles("wait", waits)
	}
}

// take returns what was counted since the last call.
func (a *application) take() (operations float64, waits measure.Latencies) {
	a.mu.Lock()
	defer a.mu.Unlock()
	waits, a.waits = a.waits, nil
	return float64(a.operations.Swap(0)), waits
}

// completed counts an operation and its latency.
func (a *application) completed(began time.Time) {
	a.operations.Add(1)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.waits = append(a.waits, time.Since(began))
}

// repeat runs step in a loop, with a client of its own, which it returns.
func (a *application) repeat(step func(*kgo.Client) error, options ...kgo.Opt) (*kgo.Client, error) {
	cl, err := a.connect(options...)
	if err != nil {
		return nil, err
	}
	a.clients = append(a.clients, cl)
	a.loops.Go(func() {
		for a.running.Err() == nil {
			a.check(step(cl))
		}
	})
	return cl, nil
}

// repeatTimed is repeat for a step that is one operation.
func (a *application) repeatTimed(step func(*kgo.Client) error, options ...kgo.Opt) error {
	_, err := a.repeat(func(cl *kgo.Client) error {
		defer a.completed(time.Now())
		return step(cl)
	}, options...)
	return err
}

// times calls start n times, unless it fails.
func times(n int, start func(i int) error) error {
	for i := range n {
		if err := start(i); err != nil {
			return err
		}
	}
	return nil
}

//go:embed DefaultClients.java
var defaultClients []byte

// javaClients runs Kafka's own producers and consumers. An operation is a record that every group
// has read. It returns after the first, so the start of the JVM and of the groups does not count.
func javaClients(a *application, t *checkedTopic) error {
	cmd, err := javaCommand(a)
	if err != nil {
		return err
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdin, inErr := cmd.StdinPipe()
	stdout, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return err
	}
	context.AfterFunc(a.running, func() { _ = stdin.Close() }) // Wait reports what goes wrong

	starting, started := context.WithCancel(a.ctx)
	defer started()
	a.loops.Go(func() {
		var acked, read, counted int64
		for lines := bufio.NewScanner(stdout); lines.Scan(); counted = read {
			_, err := fmt.Sscan(lines.Text(), &acked, &read)
			a.check(err)
			if a.operations.Add(read - counted); read > 0 {
				started()
			}
		}
		if err := cmd.Wait(); err != nil {
			a.fail(fmt.Errorf("the Java clients: %w: %s", err, &stderr))
		}
		t.acked.Store(acked)
		a.check(t.expectRead(read))
	})
	<-starting.Done()
	return nil
}

// javaCommand writes the program and its input beside the servers' directories.
func javaCommand(a *application) (*exec.Cmd, error) {
	properties := "bootstrap.servers=" + a.Brokers[0] + "\n"
	if a.Compressed {
		properties += "compression.type=lz4\n"
	}
	if a.Password != "" {
		properties += fmt.Sprintf(javaLogin, a.Keystore, superUser, a.Password)
	}
	var text []byte
	for i, value := 0, loadgen.TextValues(a.Size); i < 4096; i++ {
		text = append(text, value(i)...)
	}
	source, config, values := filepath.Join(a.Dir, "DefaultClients.java"), filepath.Join(a.Dir, "client.properties"), filepath.Join(a.Dir, "values")
	err := errors.Join(os.WriteFile(source, defaultClients, 0o600), os.WriteFile(config, []byte(properties), 0o600), os.WriteFile(values, text, 0o600))
	return exec.CommandContext(a.ctx, a.Java[0], append(a.Java[1:], source, config, a.topic, values,
		strconv.Itoa(a.Size), strconv.Itoa(a.Producers), strconv.Itoa(a.Groups))...), err
}
