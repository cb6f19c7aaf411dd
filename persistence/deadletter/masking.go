package deadletter

import "slices"

// Step is an interceptor as it was when a letter was written.
type Step struct {
	Name string `json:"name"`
	Kind string `json:"kind"`
	// Digest is of its kind and settings, so it outlasts a rename.
	Digest string `json:"digest"`
	// Masks says that it hides secrets, and Hashes that it must not do so twice.
	Masks  bool `json:"masks,omitempty"`
	Hashes bool `json:"hashes,omitempty"`
}

// AwaitedMasking names the first masking interceptor of Chain that l has not passed; "" if there is none.
func (l *Letter) AwaitedMasking() string {
	for _, step := range l.Chain {
		if step.Masks && !slices.Contains(l.Passed, step.Name) {
			return step.Name
		}
	}
	return ""
}

// MayBeUnmasked is all that can be told without the source. It also holds for a rejected event
// whose Chain is unknown.
func (l *Letter) MayBeUnmasked() bool {
	return l.AwaitedMasking() != "" || l.Chain == nil && l.Interceptor != ""
}

// plainReasons are the codes whose reasons quote nothing of the event.
var plainReasons = []string{
	"parse_failed", "unparsed_line", "invalid_json", "missing_field", "invalid_time",
	"too_many_matches", "not_text", "masked_key", "regex_timeout", "stopped", CodeDamaged,
}

// Withheld returns l without its event, and without a reason that may quote it.
func (l Letter) Withheld() Letter {
	l.Body, l.Headers, l.BinaryHeaders = nil, nil, nil
	if !slices.Contains(plainReasons, l.Code) {
		l.Reason = "withheld, since it may quote the event"
	}
	return l
}
