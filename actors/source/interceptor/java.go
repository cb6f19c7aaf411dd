package interceptor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/internal/deadletter"
	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// Java is an interceptor that is a Java class. Consecutive ones share a JVM: the first runs them
// all in one call, and the source skips the others. It works only between Start and its stop function.
type Java struct {
	name     string
	settings topologies.Settings
	config   jvm.Config
	singly   bool // Flume's form of the source puts one event at a time
	// unmasked says that a masking interceptor follows, so exceptions may quote secrets.
	unmasked bool

	plugin *jvm.Plugin // nil unless it is the first
	group  []*Java     // the interceptors that it runs
}

func newJava(source topologies.Settings, name string, s topologies.Settings, env Env) (Interceptor, error) {
	config, err := jvm.ConfigFor(s, env.Log)
	if err != nil {
		return nil, err
	}
	return &Java{name: name, settings: s, config: config, singly: putsSingly(source), unmasked: masksAfter(source, name)}, nil
}

func masksAfter(source topologies.Settings, name string) bool {
	after := Steps(source)[slices.Index(source.List("interceptors"), name)+1:]
	return slices.ContainsFunc(after, func(step deadletter.Step) bool { return step.Masks })
}

// putsSingly reports whether Flume calls intercept(Event) for this source, and not intercept(List).
// Many plugins implement only the one that their source uses.
func putsSingly(source topologies.Settings) bool {
	if source.Kind() == nil {
		return false
	}
	switch source.Kind().Name {
	case "netcat", "netcatudp", "syslogtcp", "syslogudp":
		return true
	case "seq", "stress":
		return source.Int("batchSize") <= 1
	}
	return false
}

// Start starts the JVMs of a chain, if it has Java interceptors. stop closes them.
func Start(ctx context.Context, chain []Interceptor) (stop func(), err error) {
	var plugins []*jvm.Plugin
	stop = func() {
		for _, p := range plugins {
			p.Close()
		}
	}
	for _, group := range javaGroups(chain) {
		first := group[0]
		if first.plugin, err = jvm.Supervise(ctx, groupSpec(group)); err != nil {
			stop()
			return nil, err
		}
		first.group = group
		plugins = append(plugins, first.plugin)
	}
	return stop, nil
}

// javaGroups returns the runs of consecutive Java interceptors.
func javaGroups(chain []Interceptor) (groups [][]*Java) {
	follows := false
	for _, in := range chain {
		j, ok := in.(*Java)
		if ok && !follows {
			groups = append(groups, nil)
		}
		if follows = ok; ok {
			groups[len(groups)-1] = append(groups[len(groups)-1], j)
		}
	}
	return groups
}

// groupSpec is the JVM of consecutive interceptors. Its timeout is the longest that one of them sets.
func groupSpec(group []*Java) jvm.Spec {
	config, set := group[0].config, false
	config.Secrets = nil
	var names []string
	for _, j := range group {
		names, config.Secrets = append(names, j.name), append(config.Secrets, j.config.Secrets...)
		if t := j.config.Timeout; j.settings.Has(jvm.TimeoutProperty) && (!set || t == 0 || config.Timeout != 0 && t > config.Timeout) {
			config.Timeout, set = t, true
		}
	}
	config.Name, config.Log = "interceptor "+strings.Join(names, ", "), config.Log.With("interceptor", strings.Join(names, ","))
	return jvm.Spec{Config: config, Adapter: "Interceptors", Args: func(e *jvm.Encoder) {
		e.Int(len(group))
		for _, j := range group {
			e.Component(j.settings)
		}
	}}
}

// Intercept implements Interceptor.
func (j *Java) Intercept(batch *record.Slab) error {
	if j.plugin == nil {
		return errors.New("a Java interceptor runs only in a started chain, through the first of its neighbours")
	}
	_, err := j.InterceptAll(batch, JavaMode{})
	return err
}

// JavaMode says how Java interceptors get a batch.
type JavaMode struct {
	// Single says that the source put this event alone.
	Single bool
	// Reject makes an exception reject its event only. Otherwise it fails the batch.
	Reject bool
	// Source names the source in the dead letters of rejected events.
	Source string
}

// JavaResult is what consecutive Java interceptors have taken out of a batch.
type JavaResult struct {
	Dropped  []int // by each
	Rejected []Rejected
}

// RejectedBy counts the events on which the named interceptor threw.
func (r JavaResult) RejectedBy(name string) (events int) {
	for _, rejected := range r.Rejected {
		if rejected.By == name {
			events++
		}
	}
	return events
}

// Rejected is an event on which a Java interceptor threw.
type Rejected struct {
	Line []byte // its dead letter
	By   string // the interceptor's name
}

// CodeException is the code of a Rejected event's dead letter.
const CodeException = "java_exception"

// InterceptAll runs j and the Java interceptors that follow it. After an error the batch is unchanged.
func (j *Java) InterceptAll(batch *record.Slab, mode JavaMode) (JavaResult, error) {
	if batch.Len() == 0 {
		return JavaResult{Dropped: make([]int, len(j.group))}, nil
	}
	// The plugin ends a call that outlasts its source.
	ctx := context.Background()
	object, err := j.plugin.Await(ctx)
	if err != nil {
		return JavaResult{}, err
	}
	return j.result(batch, mode, func(reply func(*jvm.Decoder)) error { return object.Call(ctx, 0, j.request(batch, mode), reply) })
}

// Send begins InterceptAll without waiting for the JVM, or returns nil. It may run beside the other methods.
func (j *Java) Send(batch *record.Slab, mode JavaMode) *jvm.Pending {
	object, err := j.plugin.Current()
	if err != nil || batch.Len() == 0 {
		return nil
	}
	return object.Begin(0, j.request(batch, mode))
}

// Receive completes what Send has begun.
func (j *Java) Receive(ctx context.Context, call *jvm.Pending, batch *record.Slab, mode JavaMode) (JavaResult, error) {
	return j.result(batch, mode, func(reply func(*jvm.Decoder)) error { return call.Wait(ctx, reply) })
}

func (j *Java) request(batch *record.Slab, mode JavaMode) func(*jvm.Encoder) {
	return func(e *jvm.Encoder) {
		e.Bool(mode.Single || j.singly)
		e.Bool(mode.Reject)
		e.Events(batch.View())
	}
}

// result applies the reply of call to batch, and reports the outcome to the plugin's health.
func (j *Java) result(batch *record.Slab, mode JavaMode, call func(reply func(*jvm.Decoder)) error) (JavaResult, error) {
	r := JavaResult{Dropped: make([]int, len(j.group))}
	err := call(func(d *jvm.Decoder) {
		for i := range r.Dropped {
			r.Dropped[i] = d.Int()
		}
		for n := range d.Int() {
			event, by, thrown := d.Int(), j.group[d.Int()].name, d.Thrown()
			if n == 0 { // it has the stack, which stays the actor's last failure
				j.plugin.Report(j.showable(thrown))
			}
			from := deadletter.Origin{Source: mode.Source, Interceptor: by}
			letter := deadletter.NewLetter(from, batch, event, CodeException, thrown.Summary)
			r.Rejected = append(r.Rejected, Rejected{letter.Line(), by})
		}
		d.ReplaceEvents(batch)
	})
	err = j.showable(err)
	j.plugin.Report(err)
	return r, err
}

var (
	exceptionClass = regexp.MustCompile(`\b(?:[a-z]\w*\.)+[A-Z][\w$]*`)
	stackFrame     = regexp.MustCompile(`(?m)^\tat [\w$./<>@-]+\([\w$.: ]*\)$`)
)

// showable returns err as logs and health may show it. Of an exception on an unmasked event,
// that is its class and its stack frames, without any message.
func (j *Java) showable(err error) error {
	thrown, ok := errors.AsType[*jvm.Error](err)
	if !ok || thrown.Fatal || !j.unmasked {
		return err
	}
	class := cmp.Or(exceptionClass.FindString(thrown.Summary), "an exception")
	return &jvm.Error{
		Summary: fmt.Sprintf("interceptor %s: %s; its message is withheld, since the event is not masked yet", j.name, class),
		Stack:   strings.Join(append([]string{class}, stackFrame.FindAllString(thrown.Stack, -1)...), "\n"),
	}
}
