package schema

import "strings"

// DefaultContext is the context of a subject that names none.
const DefaultContext = "."

// SplitSubject takes ":.CONTEXT:NAME" apart.
func SplitSubject(subject string) (context, name string) {
	if !strings.HasPrefix(subject, ":.") {
		return DefaultContext, subject
	}
	context, name, _ = strings.Cut(subject[1:], ":")
	return context, name
}

// ContextOf is the context of a subject.
func ContextOf(subject string) string {
	context, _ := SplitSubject(subject)
	return context
}

// Qualify puts a subject into a context, unless it names one.
func Qualify(context, subject string) string {
	if strings.HasPrefix(subject, ":.") {
		context, subject = SplitSubject(subject)
	}
	if context == DefaultContext {
		return subject
	}
	return ":" + context + ":" + subject
}
