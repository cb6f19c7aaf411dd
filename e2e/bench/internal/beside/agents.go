package beside

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/load/measure"
)

const (
	agentPrefix = "agent-" // of a row's name, before the workload's letter
	agentWait   = 5 * time.Minute
	agentQuiet  = 2 * time.Second
)

func (r row) isAgent() bool { return strings.HasPrefix(r.name, agentPrefix) }

// tool is an agent with its configuration for one workload.
type tool struct {
	measure.Agent
	name, config      string // config is a file
	anyForm, anyOrder bool
}

// toolRun is one run of a tool, and the line of JSON that the step run prints.
type toolRun struct {
	Tool, Workload string
	measure.AgentRun
}

func (t tool) run(ctx context.Context, letter string) (toolRun, error) {
	config, err := os.ReadFile(t.config)
	if err != nil {
		return toolRun{}, err
	}
	t.Workload, t.Config, t.ConfigName = measure.Workloads[letter], string(config), filepath.Base(t.config)
	if t.anyForm && t.Form == "equal" {
		t.Form = "ids"
	}
	if t.anyOrder && t.Form != "equal" {
		t.Split = 0
	}
	syscall.Sync() // no tool pays for what the one before has left to the disk
	r, err := t.Run(ctx)
	return toolRun{t.name, letter, r}, err
}

func (r toolRun) wrong() error {
	if r.OK {
		return nil
	}
	return fmt.Errorf("%s, workload %s: %s", r.Tool, r.Workload, r.Verdict)
}

// result has no values if the output was wrong, however fast it came.
func (r toolRun) result(round int) result {
	v, gb := values{"wrong": 1}, float64(r.Bytes)/1e9
	if r.OK {
		v = values{"agent_mbs": gb * 1e3 / r.Seconds, "agent_cpu": r.CPU / gb, "lines_per_s": float64(r.Lines) / r.Seconds,
			"rss_mb": float64(r.PeakRSS) / 1e6, "peak_anon_mb": float64(r.PeakAnon) / 1e6, "load": r.Load[0]}
	}
	return result{Row: agentPrefix + r.Workload, Server: r.Tool, Round: round, Values: v}
}

// agents runs the tools of -agents in turn. One that is absent is named and left out; one that fails does not stop the others.
func (c *comparison) agents(ctx context.Context, r row) error {
	letter := strings.TrimPrefix(r.name, agentPrefix)
	input, jar := filepath.Join(c.dataDir(), "input.log"), filepath.Join(c.dataDir(), "plugins.jar")
	lines := c.lines
	if measure.Workloads[letter].Posts && lines == "full" {
		lines = "quarter" // with a request for each line, Flume would outlast agentWait
	}
	errs := []error{c.stopExcept(), os.MkdirAll(c.dataDir(), 0o700), writeInput(input, measure.Workloads[letter].Input, lines)}
	if letter == "f" {
		errs = append(errs, fromRepository(ctx, "sh", "-c", `javac --release 8 -proc:none -d "$0.d" -cp "$1/flume/lib/*" e2e/testdata/plugins/com/example/flume/*.java && jar cf "$0" -C "$0.d" .`, jar, c.peers))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	for round := 1; round <= c.rounds && ctx.Err() == nil; round++ {
		for name := range strings.FieldsSeq(c.tools) {
			t, err := c.tool(name, letter, jar)
			if errors.Is(err, os.ErrNotExist) || errors.Is(err, exec.ErrNotFound) {
				c.progress("%s is left out: %v", name, err)
				continue
			} else if err != nil {
				return err
			}
			t.Input, t.Dir = input, filepath.Join(c.dataDir(), "agent")
			run, err := t.run(ctx, letter)
			if err == nil {
				err = errors.Join(run.wrong(), c.write(run.result(round)))
			}
			if log := filepath.Join(c.dir, fmt.Sprintf("%s-%s-%d.log", name, letter, round)); os.Rename(filepath.Join(t.Dir, "log"), log) == nil && err != nil {
				err = fmt.Errorf("%w; the log is kept as %s", err, log)
			}
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// tool fails with os.ErrNotExist or exec.ErrNotFound if the tool is absent or lacks the workload.
func (s settings) tool(name, letter, jar string) (tool, error) {
	const configs = "e2e/bench/peers/"
	t := tool{name: name, config: configs + name + "/" + letter + ".conf"}
	t.HTTPForm, t.HTTPPath, t.Wait, t.Quiet = "flume", "/", agentWait, agentQuiet
	home, flume, heap := filepath.Join(s.peers, name), filepath.Join(s.peers, "flume"), "-Xmx"+cmp.Or(os.Getenv("FLUME_HEAP"), "1g")
	agent, lib := strings.Fields("-n a1 -f @CONF@ --no-reload-conf"), home+"/usr/lib/x86_64-linux-gnu"
	var env, needs string // needs is a file besides the program
	switch name {
	case sluiceName, "sluice-json":
		t.config, t.Command = configs+"flume/"+letter+".conf", slices.Concat([]string{s.sluice, "agent", "--data", "@DIR@/store"}, agent)
		if name != sluiceName {
			needs, _ = filepath.Abs(configs + "flume/json.mapping") // if that fails, it is absent
			t.Command = append(t.Command, "-f", needs)
		} else if letter == "f" {
			env, t.Command = "FLUME_HOME="+flume, append(t.Command, "-C", jar, heap)
		}
	case flumeName, "flume-multiport":
		t.config, needs = configs+"flume/"+letter+strings.TrimPrefix(name, flumeName)+".conf", flume+"/lib"
		t.Command = append([]string{s.java, heap, "-cp", needs + "/*:" + jar, "org.apache.flume.node.Application"}, agent...)
		t.Quiet = 7 * time.Second // its runner sleeps up to 5 s on an empty channel
	case "rsyslog":
		env, t.Command = "LD_LIBRARY_PATH="+lib, []string{home + "/usr/sbin/rsyslogd", "-n", "-f", "@CONF@", "-i", "@DIR@/pid", "-M", lib + "/rsyslog"}
	case "syslog-ng":
		env = "LD_LIBRARY_PATH=" + home + "/usr/lib/syslog-ng:" + lib + ":" + home + "/lib/x86_64-linux-gnu"
		t.Command = append([]string{home + "/usr/sbin/syslog-ng", "--module-path=" + home + "/usr/lib/syslog-ng/3.38"},
			strings.Fields("-F --no-caps -f @CONF@ -R @DIR@/persist -p @DIR@/pid -c @DIR@/ctl")...)
	case otelName:
		t.config, t.Command = configs+"otel/"+letter+".yaml", []string{home + "/otelcol", "--config", "file:@CONF@"}
		t.HTTPForm, t.HTTPPath, t.anyForm = "otlp", "/v1/logs", true
		t.anyOrder = letter == "c" // its syslog receiver hands batches on side by side
	case "fluent-bit":
		t.Command = []string{home + "/bin/fluent-bit", "-c", "@CONF@"}
	default:
		return t, fmt.Errorf("-agents: unknown tool %q; -help lists them", name)
	}
	_, noProgram := exec.LookPath(t.Command[0])
	_, noConfig := os.Stat(t.config)
	_, noFile := os.Stat(cmp.Or(needs, "."))
	if env != "" {
		t.Command = append([]string{"env", env}, t.Command...)
	}
	return t, cmp.Or(noConfig, noProgram, noFile)
}
