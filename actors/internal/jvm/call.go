package jvm

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/persistence/record"
)

// Handler answers the calls that an adapter makes through its Peer, each in a goroutine of its
// own. ctx ends with the JVM. An error is thrown in Java as an IOException.
type Handler func(ctx context.Context, op byte, args *Decoder, reply *Encoder) error

// Object is an adapter in a JVM. It is safe for concurrent use if the adapter is.
type Object struct {
	process *Process
	id      uint32
}

// New creates an instance of the host's class sluice.host.<adapter>. args and handler may be nil.
func (p *Process) New(ctx context.Context, adapter string, args func(*Encoder), handler Handler) (*Object, error) {
	p.mu.Lock()
	p.lastID++
	o := &Object{process: p, id: p.lastID}
	p.handlers[o.id] = handler
	p.mu.Unlock()
	err := p.call(ctx, 0, opNew, p.startTimeout(), func(e *Encoder) {
		e.Int(int(o.id))
		e.Text(adapter)
		if args != nil {
			args(e)
		}
	}, nil)
	if err != nil {
		o.forget()
		return nil, err
	}
	return o, nil
}

// Process is the JVM that o lives in.
func (o *Object) Process() *Process { return o.process }

// Call runs an operation of the adapter. args writes its arguments and result reads its reply;
// either may be nil. What the adapter throws is returned as an *Error. The JVM is killed if that is
// a java.lang.Error, or if the call exceeds Config.Timeout. If ctx ends first, the call runs on.
func (o *Object) Call(ctx context.Context, op byte, args func(*Encoder), result func(*Decoder)) error {
	return o.process.call(ctx, o.id, op, o.process.config.Timeout, args, result)
}

// Close stops the adapter's plugin and frees the object.
func (o *Object) Close(ctx context.Context) error {
	defer o.forget()
	return o.control(ctx, opClose, nil)
}

// control runs an operation of the host that is about o.
func (o *Object) control(ctx context.Context, op byte, result func(*Decoder)) error {
	return o.process.call(ctx, 0, op, o.process.config.Timeout, func(e *Encoder) { e.Int(int(o.id)) }, result)
}

func (o *Object) forget() {
	o.process.mu.Lock()
	defer o.process.mu.Unlock()
	delete(o.process.handlers, o.id)
}

// Pending is a call that has been sent.
type Pending struct {
	process *Process
	id      uint32
	answer  chan frame
	err     error // why it could not be sent
}

// Begin is the first half of Call. It blocks while the JVM reads no more, so another goroutine must
// Wait for the earlier calls: their timeout ends that. An inline adapter runs calls in their order.
func (o *Object) Begin(op byte, args func(*Encoder)) *Pending {
	return o.process.begin(o.id, op, args)
}

// Wait is the second half of Call. The timeout runs from now.
func (c *Pending) Wait(ctx context.Context, result func(*Decoder)) error {
	if len(c.answer) == 0 {
		defer c.process.limit(c.process.config.Timeout)()
	}
	return c.wait(ctx, result)
}

func (p *Process) call(ctx context.Context, object uint32, op byte, timeout time.Duration, args func(*Encoder), result func(*Decoder)) error {
	defer p.limit(timeout)()
	return p.begin(object, op, args).wait(ctx, result)
}

// limit kills the JVM after timeout, unless that is 0. This also ends a write that it does not read.
func (p *Process) limit(timeout time.Duration) (stop func() bool) {
	if timeout == 0 {
		return func() bool { return true }
	}
	return time.AfterFunc(timeout, task.Guard(p.crashed, func() { p.hung("it has not answered", timeout) })).Stop
}

func (p *Process) begin(object uint32, op byte, args func(*Encoder)) *Pending {
	e := newEncoder()
	if args != nil {
		args(e)
	}
	c := &Pending{process: p, answer: make(chan frame, 1)}
	p.mu.Lock()
	p.lastID++
	c.id = p.lastID
	p.calls[c.id] = c.answer
	p.mu.Unlock()
	c.err = p.send(frame{kind: frameCall, op: op, id: c.id, object: object}, e)
	return c
}

func (c *Pending) wait(ctx context.Context, result func(*Decoder)) error {
	p, err := c.process, c.err
	if err == nil {
		select {
		case f := <-c.answer:
			return p.readReply(f, result)
		case <-p.done:
			if len(c.answer) > 0 { // its last words
				return p.readReply(<-c.answer, result)
			}
			err = p.err
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.calls, c.id)
	return err
}

func (p *Process) readReply(f frame, result func(*Decoder)) error {
	defer record.PutBuffer(f.payload)
	d := &Decoder{in: binread.New(f.payload), process: p}
	var failure *Error
	if f.kind == frameFailure {
		failure = p.readError(d)
	} else if result != nil {
		result(d)
	}
	if d.in.Failed() {
		failure = p.newError(errMalformed.Error(), "", true)
	}
	if failure == nil {
		return nil
	}
	if failure.Fatal {
		p.fail(failure)
		<-p.done
	}
	return failure
}

// send writes a frame and releases e. A broken pipe is no error here: the JVM's end explains it.
func (p *Process) send(f frame, e *Encoder) error {
	defer e.release()
	data, err := e.seal(f)
	if err != nil {
		return err
	}
	p.writing.Lock()
	defer p.writing.Unlock()
	_, _ = p.child.to.Write(data)
	return nil
}

// deliver hands a reply to its caller, unless the call was cancelled.
func (p *Process) deliver(f frame) {
	p.mu.Lock()
	answer := p.calls[f.id]
	delete(p.calls, f.id)
	p.mu.Unlock()
	if answer != nil {
		answer <- f
	}
}

// serve answers a call from the JVM.
func (p *Process) serve(f frame) {
	defer record.PutBuffer(f.payload)
	reply := newEncoder()
	err := p.handle(f, reply)
	if err == nil {
		if err = p.send(frame{kind: frameReply, id: f.id}, reply); err == nil {
			return
		}
	}
	reply = newEncoder()
	reply.Text(err.Error())
	_ = p.send(frame{kind: frameFailure, id: f.id}, reply) // a message is never too large
}

func (p *Process) handle(f frame, reply *Encoder) (err error) {
	defer func() {
		if r := recover(); r != nil { // it fails the component, not the node
			err = fmt.Errorf("panic: %v", r)
			p.fail(p.newError(err.Error(), string(debug.Stack()), true))
		}
	}()
	p.mu.Lock()
	handler := p.handlers[f.object]
	p.mu.Unlock()
	if handler == nil {
		return errors.New("the component has stopped")
	}
	args := &Decoder{in: binread.New(f.payload)}
	err = handler(p.failing, f.op, args, reply)
	if args.in.Failed() {
		return errors.Join(err, errMalformed)
	}
	return err
}

// Error is a failure of a plugin or of its JVM.
type Error struct {
	// Summary is one line, with the next step where that is known.
	Summary string
	// Stack is the Java stack trace, or the JVM's last output. It may be empty.
	Stack string
	// Fatal says that the JVM has ended, or is being ended, because of it.
	Fatal bool
}

func (e *Error) Error() string { return e.Summary }

// StackTrace returns Stack, for sluice actor inspect.
func (e *Error) StackTrace() string { return e.Stack }

// newError makes what a JVM has said safe to show, and adds the next step.
func (p *Process) newError(summary, stack string, fatal bool) *Error {
	summary, stack = servertext.OneLine(p.output.mask(summary)), p.output.mask(stack)
	if p.config.Name != "" {
		summary = p.config.Name + ": " + summary
	}
	if next := p.advice(summary + "\n" + stack); next != "" {
		summary += "; " + next
	}
	return &Error{Summary: summary, Stack: stack, Fatal: fatal}
}

// readError reads the host's Failure.
func (p *Process) readError(d *Decoder) *Error {
	fatal := d.Bool()
	return p.newError(d.Text(), d.Text(), fatal)
}

// Thrown reads what the host's Failure.writeTo has written into a reply.
func (d *Decoder) Thrown() *Error { return d.process.readError(d) }

// Failure reads what the host's Failure.writeOptional has written: an *Error, or nil.
func (o *Object) Failure(d *Decoder) error {
	if !d.Bool() {
		return nil
	}
	return o.process.readError(d)
}

var (
	classVersion = regexp.MustCompile(`UnsupportedClassVersionError.*?(?:class file|major\.minor) version (\d+)`)
	missingClass = regexp.MustCompile(`(?m)(?:NoClassDefFoundError|ClassNotFoundException): ([\w$./]+)$`)
	flumeAPI     = regexp.MustCompile(`^org\.(slf4j\.|apache\.flume\.(\w+$|event\.|interceptor\.Interceptor|conf\.|channel\.\w+$))`)
)

// classVersionOffset is a class file's major version less the Java release that introduced it.
const classVersionOffset = 44

// advice is the next step for the failures that come from an installation, not from a plugin's logic.
func (p *Process) advice(text string) string {
	if m := classVersion.FindStringSubmatch(text); m != nil {
		major, _ := strconv.Atoi(m[1])
		return fmt.Sprintf("%s is too old: set JAVA_HOME to Java %d or later", p.config.Runtime.Java, major-classVersionOffset)
	}
	if m := missingClass.FindStringSubmatch(text); m != nil {
		name := strings.ReplaceAll(m[1], "/", ".")
		if flumeAPI.MatchString(name) {
			return "Flume's own jars are missing: set FLUME_HOME to the directory that holds Flume's lib"
		}
		return fmt.Sprintf("add the jar that holds %s to the plugin's libext directory or to FLUME_CLASSPATH", name)
	}
	switch {
	case strings.Contains(text, "OutOfMemoryError"):
		return "raise -Xmx in JAVA_OPTS, or lower the batch size"
	case strings.Contains(text, "NoSuchMethodError"), strings.Contains(text, "NoSuchFieldError"), strings.Contains(text, "AbstractMethodError"):
		return "the class path has another version of a library than the plugin was built with: look for duplicate jars"
	case strings.Contains(text, "UnsatisfiedLinkError"):
		return "put the native library in the plugin's native directory or in FLUME_JAVA_LIBRARY_PATH"
	}
	return ""
}
