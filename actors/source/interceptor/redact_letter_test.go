package interceptor_test

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/persistence/deadletter"
)

func TestARedrivenLetterGetsTheHashesOfItsEvent(t *testing.T) {
	one, _ := newRejecting(t, "redact", "find", "email", "fields", "user", "headers", "ip", "mode", "hash", "hash.secret", "0123456789abcdef")
	const event = `ip=10.1.2.3|{"user":"ann","to":"ann@example.com","m":"user=anna, from 10.1.2.3"}`
	letter := deadletter.New(deadletter.Origin{}, batchOf(event), 0, "missing_field", "")
	one.(interceptor.LetterRedactor).RedactLetter(&letter)
	stored := "ip=" + letter.Headers["ip"] + "|" + string(letter.Body)
	if strings.Contains(stored, "ann") || strings.Contains(stored, "10.1") {
		t.Errorf("the letter holds %s", stored)
	}
	check(t, intercept(t, one, batchOf(stored)), intercept(t, one, batchOf(event))...)
}

func TestALetterThatMaskingWouldDamageStaysAsItCame(t *testing.T) {
	one, _ := newRejecting(t, "redact", "find", "email", "fields", "user")
	events := encodedRecords(t)
	events["a key"] = batchOf(`key=ann-lee|{"user":"ann-lee"}`)
	for name, event := range events {
		letter := deadletter.New(deadletter.Origin{}, event, 0, "expression_failed", "ann@example.org")
		key := letter.Headers["key"]
		one.(interceptor.LetterRedactor).RedactLetter(&letter)
		if string(letter.Body) != string(event.Body(0)) || letter.Headers["key"] != key || strings.Contains(letter.Reason, "ann@") {
			t.Errorf("%s: got %+v, want the event unchanged and the reason withheld", name, letter)
		}
	}
}
