package daemon

import (
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

// progress writes what a person sees while a daemon starts and stops. Write errors are
// ignored: a node keeps running when nobody reads its output.
type progress struct {
	w   io.Writer // may be nil
	log *slog.Logger
}

func (p progress) say(format string, args ...any) {
	if p.w != nil {
		_, _ = fmt.Fprintln(p.w, topologies.Redact(fmt.Sprintf(format, args...)))
	}
}

// warn is say for lines that must be seen: without a writer they are logged.
func (p progress) warn(format string, args ...any) {
	if p.w == nil {
		p.log.Warn(topologies.Redact(fmt.Sprintf(format, args...)))
	}
	p.say(format, args...)
}

// faults reports what is wrong with a definition that runs nevertheless. Notes are only
// pointed to, without a count: sluice validate adds those on this machine and on Flume's behaviour.
func (p progress) faults(faults []topologies.Fault, def deploy.Definition) {
	wrong := slices.DeleteFunc(slices.Clone(faults), func(f topologies.Fault) bool { return f.Severity == topologies.Note })
	if p.w == nil {
		for _, f := range wrong {
			p.log.Warn("problem in a topology", "topology", def.Name, "problem", f.String())
		}
		return
	}
	_ = topologies.RenderFaults(p.w, wrong, def.Source)
	if len(wrong) < len(faults) {
		p.say("for notes on this configuration, run: sluice validate %s", strings.Join(def.Paths, " "))
	}
}

func (p progress) ready(status admin.Status, advertised string, https bool, took time.Duration) {
	var agents []string
	for _, a := range status.Agents {
		channels := slices.DeleteFunc(slices.Clone(a.Channels), func(c agent.ChannelStatus) bool { return c.State == agent.Stopped })
		agents = append(agents, fmt.Sprintf("%s (%s, %s, %s)", a.Name,
			plural.Count(len(a.Sources), "source"), plural.Count(len(channels), "channel"), plural.Count(len(a.Sinks), "sink")))
		for _, c := range channels { // deleting Flume's directories need not have cleared it
			if c.Kind == "file" && c.Ledger.Carried > 0 {
				p.say("channel %s of agent %s resumes with %s from the store", c.Name, a.Name, plural.WithCommas(c.Ledger.Carried, "event"))
			}
		}
	}
	failing := slices.DeleteFunc(status.Reasons(), func(r admin.Reason) bool {
		return !r.Blocks || !strings.HasPrefix(r.Part, "agent/") && !strings.HasPrefix(r.Part, "topology/")
	})
	what := "nothing is deployed yet"
	if len(agents) > 0 {
		what = "agent " + strings.Join(agents, ", ")
	} else if len(failing) > 0 {
		what = "no agent runs"
	}
	p.say("ready in %d ms: %s", took.Milliseconds(), what)
	for _, r := range failing {
		p.warn("but not working yet: %s: %s", r.Part, firstLine(r.Reason))
	}
	if a := status.Addresses["kafka"]; a != "" {
		if a != advertised {
			a = fmt.Sprintf("%s (listening on %s)", advertised, a)
		}
		p.say("Kafka clients connect to %s", a)
	}
	if a := status.Addresses["registry"]; a != "" {
		p.say("the schema registry listens on %s", a)
	}
	if a := status.Addresses["http"]; a != "" {
		scheme := "http"
		if https {
			scheme = "https"
		}
		p.say("console, API and metrics on %s://%s/", scheme, a)
	}
	if a := status.Addresses["fleet"]; a != "" {
		p.say("edge agents join at %s", a)
	}
	if a := status.Addresses["flume"]; a != "" {
		p.say("Flume's counters on http://%s/", a)
	}
}

// backlog says what channels and sinks still hold, and which channels have yet to read their logs:
// "312 events held in c1; no count from c2".
func backlog(status admin.Status) string {
	var n int64
	var where, silent []string
	for _, a := range status.Agents {
		for _, c := range a.Channels {
			if c.Uncounted {
				silent = append(silent, c.Name)
			} else if c.Size > 0 {
				n += c.Size
				where = append(where, c.Name)
			}
		}
		for _, k := range a.Sinks {
			if k.Ledger.Held > 0 {
				n += k.Ledger.Held
				where = append(where, k.Name)
			}
		}
	}
	var said []string
	if n > 0 {
		said = append(said, fmt.Sprintf("%s held in %s", plural.Count(n, "event"), strings.Join(where, ", ")))
	}
	if len(silent) > 0 {
		said = append(said, "no count from "+strings.Join(silent, ", "))
	}
	if len(said) == 0 {
		return "no events held"
	}
	return strings.Join(said, "; ")
}

// firstLine returns the first line of s, quoted if a terminal might interpret it.
func firstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	if !utf8.ValidString(line) || strings.ContainsFunc(line, func(r rune) bool { return !unicode.IsGraphic(r) }) {
		return strconv.Quote(line)
	}
	return line
}
