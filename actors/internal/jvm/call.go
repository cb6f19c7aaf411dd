package jvm

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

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

func (p *Process) call(ctx context.Context, object uint32, op byte, timeout time.Duration, args func(*Encoder), result func(*Decoder)) error {
	e := newEncoder()
	if args != nil {
		args(e)
	}
	answer := make(chan frame, 1)
	p.mu.Lock()
	p.lastID++
	id := p.lastID
	p.calls[id] = answer
	p.mu.Unlock()
	if timeout > 0 {
		// Killing the JVM also ends a write that it does not read.
		defer time.AfterFunc(timeout, func() { p.hung("it has not answered", timeout) }).Stop()
	}
	err := p.send(frame{kind: frameCall, op: op, id: id, object: object}, e)
	if err == nil {
		select {
		case f := <-answer:
			return p.readReply(f, result)
		case <-p.done:
			if len(answer) > 0 { // its last words
				return p.readReply(<-answer, result)
			}
			err = p.err
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.calls, id)
	return err
}

func (p *Process) readReply(f frame, result func(*Decoder)) error {
	defer record.PutBuffer(f.payload)
	d := &Decoder{buf: f.payload}
	var failure *Error
	if f.kind == frameFailure {
		failure = p.readError(d)
	} else if result != nil {
		result(d)
	}
	if d.err != nil {
		failure = p.newError(d.err.Error(), "", true)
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

// deliver hands a reply to its caller, unless that has given up.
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
	args := &Decoder{buf: f.payload}
	return errors.Join(handler(p.failing, f.op, args, reply), args.err)
}
