package measure

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/load/freeport"
)

// Workload is what an agent is given, and what it must make of it.
type Workload struct {
	Input Format
	Send  string // "syslog", "http", or "" where the agent reads the file
	Rule
	Posts bool // the agent posts its output to @PORT@
}

// Workloads are those of e2e/bench/README.md, by their letter.
var Workloads = map[string]Workload{
	"a": {Input: Plain, Rule: Rule{Form: "equal", Split: 1}},
	"b": {Input: Plain, Rule: Rule{Form: "equal", Split: 1}},
	"c": {Input: Syslog, Send: "syslog", Rule: Rule{Form: "ids", Split: Connections}},
	"d": {Input: Plain, Send: "http", Rule: Rule{Form: "ids"}},
	"e": {Input: Plain, Rule: Rule{Form: "matching", Split: 1}},
	"f": {Input: JSON, Rule: Rule{Form: "json", Split: 1}},
	"g": {Input: Plain, Rule: Rule{Form: "equal", Split: 1}, Posts: true},
	"h": {Input: Access, Rule: Rule{Form: "ids", Split: 1}},
}

// Agent is one run of an agent. In Command and Config, @IN@ stands for Input, @DIR@ for Dir, @OUT@
// for the output's directory, @PORT@ for the port to listen on and @CONF@ for the configuration's file.
type Agent struct {
	Workload
	Command            []string
	Config, ConfigName string
	Input              string // the file
	Dir                string // emptied first; the agent's log is its file "log"
	HTTPForm, HTTPPath string

	// The output is final after Quiet without a write. With Patience, an output that lacks
	// lines is final only after that long. Wait, if set, limits the whole.
	Quiet, Patience, Wait time.Duration
}

// AgentRun is what a run took.
type AgentRun struct {
	Lines   int
	Bytes   int64   // of the input
	Seconds float64 // from the start of the process or of the load to the last write
	Usage
	Load    [2]float64 // of the machine, before and after
	OK      bool
	Verdict string

	Found Verdict `json:"-"`
	Exit  error   `json:"-"` // after SIGTERM
}

const (
	listenWait = time.Minute
	warmUp     = time.Second // between listening and the load
	stopWait   = 10 * time.Second
)

// Run starts the agent, offers or sends the input, and checks the output. A wrong or incomplete
// output is no error; an agent that exits by itself is.
func (a Agent) Run(ctx context.Context) (r AgentRun, err error) {
	address, err := a.prepare()
	if err != nil {
		return r, err
	}
	if a.Posts {
		receiver, err := startReceiver(address, filepath.Join(a.out(), "posted"))
		if err != nil {
			return r, err
		}
		defer receiver.stop()
	}
	err = withBytes(a.Input, func(input []byte) error {
		r.Lines, r.Bytes = bytes.Count(input, []byte("\n")), int64(len(input)) // which also warms the page cache
		r.Load[0] = firstAfter("/proc/loadavg", "")
		ctx, fail := context.WithCancelCause(ctx)
		defer fail(nil)
		began := time.Now()
		p, err := Start(a.Command, a.Dir, filepath.Join(a.Dir, "log"), fail)
		if err != nil {
			return err
		}
		usage := p.watch()
		var incomplete error
		if a.Send != "" {
			began, incomplete = a.send(ctx, address, input)
		}
		last := began
		if incomplete == nil {
			last, incomplete = a.awaitOutput(ctx, input)
		}
		r.Usage, err = usage(), context.Cause(ctx)
		if r.Exit = p.Stop(stopWait); err != nil {
			return err
		}
		r.Seconds, r.Usage, r.Load[1] = last.Sub(began).Seconds(), finalUsage(r.Usage, p.cmd.ProcessState), firstAfter("/proc/loadavg", "")
		r.Found, err = a.check(input, a.out())
		if r.OK, r.Verdict = r.Found.OK() && incomplete == nil, r.Found.String(); incomplete != nil {
			r.Verdict = incomplete.Error() + ": " + r.Verdict
		}
		return err
	})
	return r, err
}

func (a *Agent) out() string { return filepath.Join(a.Dir, "out") }

// prepare empties the directory, fills in the places, and returns the address to send to.
func (a *Agent) prepare() (address string, err error) {
	if a.Dir, err = filepath.Abs(a.Dir); err != nil {
		return "", err
	}
	if a.Input, err = filepath.Abs(a.Input); err != nil {
		return "", err
	}
	port, err := freeport.Port()
	if err != nil {
		return "", err
	}
	config := filepath.Join(a.Dir, a.ConfigName)
	fill := strings.NewReplacer("@IN@", a.Input, "@DIR@", a.Dir, "@OUT@", a.out(), "@PORT@", strconv.Itoa(port), "@CONF@", config)
	var command []string
	for _, word := range a.Command {
		command = append(command, fill.Replace(word))
	}
	a.Command = command
	return fmt.Sprint("127.0.0.1:", port), errors.Join(os.RemoveAll(a.Dir), os.MkdirAll(a.out(), 0o700), os.WriteFile(config, []byte(fill.Replace(a.Config)), 0o600))
}

// send waits until the agent listens, and returns when the load began.
func (a *Agent) send(ctx context.Context, address string, input []byte) (began time.Time, err error) {
	starting, cancel := context.WithTimeout(ctx, listenWait)
	defer cancel()
	if err := AwaitListener(starting, address); err != nil {
		return began, err
	}
	backoff.Sleep(ctx, warmUp)
	if began = time.Now(); a.Send == "syslog" {
		return began, SendSyslog(ctx, address, input, Connections)
	}
	return began, SendHTTP(ctx, "http://"+address+a.HTTPPath, input, Connections, EventsPerRequest, a.HTTPForm)
}

// AwaitListener returns when a TCP connection to address succeeds.
func AwaitListener(ctx context.Context, address string) error {
	for {
		c, err := net.Dial("tcp", address)
		if err == nil {
			return c.Close()
		}
		if !backoff.Sleep(ctx, 5*time.Millisecond) {
			return fmt.Errorf("nothing listens on %s: %w", address, err)
		}
	}
}

// awaitOutput waits until the output is final, and returns when it was last written to.
func (a *Agent) awaitOutput(ctx context.Context, input []byte) (last time.Time, err error) {
	size, checked, since := int64(-1), int64(-1), time.Now()
	for began := since; (a.Wait == 0 || time.Since(began) < a.Wait) && backoff.Sleep(ctx, 5*time.Millisecond); {
		before := size
		if size, last, err = written(a.out()); size != before {
			since = time.Now()
		}
		switch still := time.Since(since); {
		case err != nil, a.Form == "equal" && size >= int64(len(input)), a.Patience == 0 && size > 0 && still > a.Quiet:
			return last, err
		case a.Patience == 0 || still <= a.Quiet:
		case checked != size: // counting costs CPU that the agent may want, so only at a standstill
			checked = size
			if v, err := a.check(input, a.out()); err != nil || v.Missing == 0 {
				return last, err
			}
		case still > a.Patience:
			return last, fmt.Errorf("the output stopped growing at %d bytes and is incomplete", size)
		}
	}
	return last, errors.New("the output did not become complete in time")
}

// written is the size of the output, and when it was last changed.
func written(dir string) (size int64, last time.Time, err error) {
	files, err := outputFiles(dir)
	for _, file := range files {
		if info, err := os.Stat(file); err == nil && info.Size() > 0 { // it may have been renamed meanwhile
			if size += info.Size(); info.ModTime().After(last) {
				last = info.ModTime()
			}
		}
	}
	return size, last, err
}
