package interceptor

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"strings"

	"github.com/sluicehq/sluice/actors/source/interceptor/internal/lineparse"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// digestBytes tells the few interceptors of one source apart. Each dead letter has the digests.
const digestBytes = 6

// Steps describes the interceptors that the settings of a source name, in order. It opens nothing.
func Steps(source topologies.Settings) []deadletter.Step {
	var steps []deadletter.Step
	for _, name := range source.List("interceptors") {
		steps = append(steps, stepOf(source, name))
	}
	return steps
}

func stepOf(source topologies.Settings, name string) deadletter.Step {
	prefix := "interceptors." + name + "."
	typ, _ := source.Value(prefix + "type")
	step := deadletter.Step{Name: name, Kind: typ.Text}
	if kind, ok := source.Kind().Set().Lookup(kinds.Interceptor, strings.TrimSpace(typ.Text)); ok {
		step.Kind = kind.Name
	}
	step.Masks = step.Kind == "redact" || step.Kind == "search_replace"
	mode, _ := source.Value(prefix + "mode")
	step.Hashes = step.Masks && strings.EqualFold(strings.TrimSpace(mode.Text), "hash")

	text := []byte(step.Kind)
	for _, key := range source.Keys(prefix) {
		// A digest would confirm a guessed key, and a new key hides nothing more.
		if value, _ := source.Value(prefix + key); key != "type" && !strings.HasPrefix(key, "hash.") {
			text = fmt.Appendf(text, "\n%q=%q", key, value.Text)
		}
	}
	sum := sha256.Sum256(text)
	step.Digest = hex.EncodeToString(sum[:digestBytes])
	return step
}

// UnparsedLine returns the line of a letter that is still as a parse interceptor has marked it.
func UnparsedLine(l *deadletter.Letter) (line []byte, ok bool) {
	if _, marked := l.Headers[lineparse.ErrorHeader]; !marked {
		return nil, false
	}
	return lineparse.Unwrap(l.Body)
}

// RestoreLine undoes that marking. It changes no map that l shares with a copy.
func RestoreLine(l *deadletter.Letter) {
	if line, ok := UnparsedLine(l); ok {
		l.Body = line
		l.Headers = maps.Clone(l.Headers)
		delete(l.Headers, lineparse.ErrorHeader)
	}
}
