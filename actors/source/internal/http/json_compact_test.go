package http

import (
	"fmt"
	"testing"
)

// A space after its { keeps an event from compactEvent.
func TestACompactEventIsReadLikeAnyOther(t *testing.T) {
	events := []string{
		`"headers":{},"body":""}`,
		`"headers":{"a":"1","b":""},"body":"x\ny"}`,
		`"headers":{"a":"1"},"body":"x","headers":{"b":"2"}}`,
		`"headers":{"timestamp":"1700000000000","":"v"},"body":"a longer line"}`,
	}
	compare := func(first, rest string) {
		got, err := readJSON("[{" + first + ", {" + rest)
		want, wantErr := readJSON("[{" + first + ",{ " + rest)
		if got != want || fmt.Sprint(err) != fmt.Sprint(wantErr) {
			t.Fatalf("{%s after {%s:\n got %q, %v\nwant %q, %v", rest, first, got, err, want, wantErr)
		}
	}
	for _, first := range events {
		for _, second := range events {
			compare(first, second+"]")
		}
		for i := range len(first) + 1 {
			before, after := first[:i], first[i:]+"]"
			compare(first, before)
			for _, c := range []string{"", "a", " ", `"`, `'`, `\`, `\"`, ",", ":", "{", "}"} {
				compare(first, before+c+after)
				compare(first, before+c+after[1:])
			}
		}
	}
}
