package interceptor_test

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/internal/testing/fuzztest"
	"github.com/sluicehq/sluice/persistence/deadletter"
)

func FuzzADeadLetterIsRedacted(f *testing.F) {
	f.Add(`,"to":["a",{"pin":1}]}`)
	f.Add(`,"cut":"off\`)
	one, _ := newRejecting(f, "redact", "find", "email", "fields", "pin")
	f.Fuzz(func(t *testing.T, rest string) {
		fuzztest.LimitAllocation(t, len(rest))
		letter := deadletter.New(deadletter.Origin{}, bodies(`{"pin":"hidden"`+rest), 0, "missing_field", "")
		one.(interceptor.LetterRedactor).RedactLetter(&letter)
		if strings.Contains(string(letter.Body), "hidden") && !strings.Contains(rest, "hidden") {
			t.Errorf("the letter holds %s", letter.Body)
		}
	})
}
