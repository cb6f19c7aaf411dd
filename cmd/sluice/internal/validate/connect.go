package validate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	sinks "github.com/sluicehq/sluice/actors/sink/builtin"
	sources "github.com/sluicehq/sluice/actors/source/builtin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/kafka"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const (
	// connectsMax is how many targets are tried at once.
	connectsMax = 64
	// connectGrace is how long after its timeout a component may take to name the cause.
	connectGrace = time.Second

	codeTargetFailed = "SL0350"
)

// Target is the outcome of trying what one component connects to.
type Target struct {
	Agent     string `json:"agent"`
	Category  string `json:"category"` // source, channel or sink
	Name      string `json:"name"`
	Type      string `json:"type"`
	Address   string `json:"address,omitempty"` // as configured, without credentials
	File      string `json:"file"`
	Line      int    `json:"line"`
	OK        bool   `json:"ok"`
	Checked   string `json:"checked,omitempty"`
	Unchecked string `json:"unchecked,omitempty"`
	Error     string `json:"error,omitempty"`
	Hint      string `json:"hint,omitempty"`

	at topologies.Value // the property that names it
}

// connect tries the targets of the agents of t that would run, and returns them in the order of the agents' lists.
func connect(ctx context.Context, t *topologies.Topology, runs []string, timeout time.Duration) []Target {
	t = agent.IdentifiedAsNew(t) // for its consumer groups
	var tried []*Target
	var all sync.WaitGroup
	slots := make(chan struct{}, connectsMax)
	for _, name := range runs {
		a, _ := t.Agent(name)
		for _, c := range slices.Concat(a.Sources, a.Channels, a.Sinks) {
			if c.Kind == nil || c.Of != "" {
				continue
			}
			target := newTarget(a.Name, &c)
			tried = append(tried, target)
			slots <- struct{}{}
			all.Go(func() {
				defer func() { <-slots }()
				target.record(verify(ctx, a, &c, timeout))
			})
		}
	}
	all.Wait()
	targets := []Target{}
	for _, target := range tried {
		if target.OK || target.Error != "" {
			targets = append(targets, *target)
		}
	}
	return targets
}

type outcome struct {
	checked, unchecked string
	err                error
}

// verify also returns in time if the component hangs where it has no context, as in its constructor.
func verify(ctx context.Context, a *topologies.Agent, c *topologies.Component, timeout time.Duration) outcome {
	if c.Kind.Has(kinds.KafkaClient) && strings.Contains(c.Settings.Afresh().String("kafka.bootstrap.servers"), kafka.InsideAddr) {
		return outcome{unchecked: "the topics (only the node that runs the agent can reach " + kafka.InsideAddr + ")"}
	}
	late := fmt.Errorf("no answer within %v", timeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, late)
	defer cancel()
	done := make(chan outcome, 1)
	go func() {
		checked, unchecked, err := agent.Kinds{Sources: sources.Kinds(), Sinks: sinks.Kinds(nil)}.Verify(ctx, a, c)
		done <- outcome{checked, unchecked, err}
	}()
	var o outcome
	select {
	case o = <-done:
	case <-time.After(timeout + connectGrace):
		return outcome{err: fmt.Errorf("%w; check the address and the network, or raise --connect-timeout", late)}
	}
	if o.err != nil && ctx.Err() != nil {
		o.err = errors.New(strings.ReplaceAll(o.err.Error(), context.DeadlineExceeded.Error(), late.Error()))
	}
	return o
}

// addressProperties name a component's target; the first that is written counts.
var addressProperties = []string{"hdfs.path", "spoolDir", "hostNames", "endpoint", "hostname", "kafka.bootstrap.servers", "zookeeperConnect", "zookeeperQuorum", "hibernate.connection.url", "table"}

// credentials matches the parts of a URL that may hold a secret: user information and query.
var credentials = regexp.MustCompile(`(://)[^\s,]*@|\?\S*`)

func newTarget(agent string, c *topologies.Component) *Target {
	t := &Target{Agent: agent, Category: string(c.Kind.Category), Name: c.Name, Type: c.Kind.Name, at: topologies.Value{Pos: c.Pos}}
	for _, property := range addressProperties {
		if written := c.Settings.Written(property); written != "" {
			t.at, _ = c.Settings.Value(written)
			t.Address = credentials.ReplaceAllString(t.at.Shown(), "$1")
			if property == "hostname" {
				t.Address += ":" + c.Settings.String("port")
			}
			break
		}
	}
	t.File, t.Line = t.at.Pos.File, t.at.Pos.Line
	return t
}

// record leaves t as it is if the component has no remote target.
func (t *Target) record(o outcome) {
	switch {
	case o.err == nil:
		t.OK, t.Checked, t.Unchecked = true, o.checked, o.unchecked
	case o.err != errors.ErrUnsupported: // not errors.Is: a failed system call can match that
		t.Error, t.Hint = topologies.Redact(o.err.Error()), "check the address and the credentials, and that the server is running"
		if at := strings.LastIndex(t.Error, "; "); at >= 0 {
			t.Error, t.Hint = t.Error[:at], t.Error[at+2:]
		}
	}
}

func (t *Target) fault() topologies.Fault {
	f := topologies.Fault{
		Code: codeTargetFailed, Severity: topologies.Error, Agent: t.Agent, Pos: t.at.Pos, Hint: t.Hint,
		Message: fmt.Sprintf("%s %q cannot use its target: %s", t.Category, t.Name, t.Error),
	}
	if f.Pos.Column > 0 && t.at.Text != "" {
		f.End = f.Pos.Column + len(t.at.Text)
	}
	return f
}

// writeTargets lists each target with what was and was not checked.
func writeTargets(w io.Writer, v Result) {
	switch {
	case len(v.Targets) > 0:
	case len(v.Agents) == 0:
		cli.Say(w, "%s: no target was tried, as no agent would run", v.File)
	default:
		cli.Say(w, "%s: no remote target to try", v.File)
	}
	for _, t := range v.Targets {
		status := "ok    "
		if !t.OK {
			status = "FAILED"
		}
		cli.Say(w, "%s %s %s.%s: %s %s", status, t.Category, t.Agent, t.Name, t.Type, t.Address)
		if t.Checked != "" {
			cli.Say(w, "       checked: %s", t.Checked)
		}
		if t.Unchecked != "" {
			cli.Say(w, "       not checked: %s", t.Unchecked)
		}
	}
}
