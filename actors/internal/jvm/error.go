package jvm

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/text/servertext"
)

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
