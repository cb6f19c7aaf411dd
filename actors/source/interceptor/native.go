package interceptor

import (
	"github.com/sluicehq/sluice/actors/source/interceptor/internal/expression"
	"github.com/sluicehq/sluice/actors/source/interceptor/internal/jsonheaders"
	"github.com/sluicehq/sluice/actors/source/interceptor/internal/lineparse"
	"github.com/sluicehq/sluice/actors/source/interceptor/internal/redaction"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// The interceptors that Flume lacks live in internal packages, which cannot import this one.

func newJSON(s topologies.Settings, env Env) (Interceptor, error) {
	return jsonheaders.New(s, env.DeadLetters, env.Faults.Now)
}

func newExpr(s topologies.Settings, env Env) (Interceptor, error) {
	return expression.New(s, env.DeadLetters, env.Log, env.Faults.Now)
}

func newParse(s topologies.Settings, env Env) (Interceptor, error) {
	return lineparse.New(s, lineparse.Env{
		DeadLetters: env.DeadLetters, Unmatched: env.Malformed, FromFiles: env.fromFiles, Now: env.Faults.Now, Log: env.Log,
		Regex: func(pattern string) (lineparse.Matcher, error) { return CompileJava(pattern) },
		Grok:  compileGrok,
	})
}

// LetterRedactor is an interceptor that also masks the dead letters that have not passed it.
type LetterRedactor interface {
	RedactLetter(l *deadletter.Letter)
}

var _ LetterRedactor = (*redaction.Interceptor)(nil)

func newRedact(s topologies.Settings, env Env) (Interceptor, error) {
	return redaction.New(s, env.DeadLetters, env.copies())
}

// copiesBefore returns the headers that the interceptors before the named one fill from the event.
func copiesBefore(source topologies.Settings, name string) redaction.Copies {
	copies := redaction.Copies{}
	for _, earlier := range source.List("interceptors") {
		if earlier == name {
			break
		}
		prefix := "interceptors." + earlier + "."
		kind, ok := source.Kind().Set().Lookup(kinds.Interceptor, source.String(prefix+"type"))
		if !ok {
			continue
		}
		switch s := source.Sub(prefix, kind); kind.Name {
		case "json", "expr":
			for _, header := range s.Keys("headers.") {
				copies[header] = s.String("headers." + header)
			}
		case "regex_extractor":
			for _, serializer := range s.List("serializers") {
				copies[s.String("serializers."+serializer+".name")] = ""
			}
		}
	}
	return copies
}
