package http

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/private"
)

func TestRefusedEventsBecomeDeadLettersAndTheOthersArriveOnceInOrder(t *testing.T) {
	const size = 7
	for _, status := range []int{400, 413, 422} {
		for bad := range 1 << size { // every choice of events
			var bodies, good, letters []string
			for i := range size {
				if bad>>i&1 == 0 {
					good = append(good, fmt.Sprint("good", i))
					bodies = append(bodies, fmt.Sprint("good", i))
				} else {
					letters = append(letters, fmt.Sprintf("bad%d: http %d", i, status))
					bodies = append(bodies, fmt.Sprint("bad", i))
				}
			}
			r := newRig(t)
			r.status = refusing(status)
			r.mustDeliver(bodies...)
			r.want("stored", r.stored, good...)
			r.want("dead letters", r.letters, letters...)
		}
	}
}

func TestOneRefusedEventInAThousandCostsFewRequests(t *testing.T) {
	for _, at := range []int{0, 499, 999} {
		r, bodies := newRig(t), numbered("e", 1000)
		r.status = refusing(400)
		bodies[at] = "bad"
		r.mustDeliver(bodies...)
		if len(r.requests) > 22 || len(r.stored) != 999 {
			t.Errorf("event %d is bad: %d requests stored %d events", at, len(r.requests), len(r.stored))
		}
	}
}

func TestAFailureOfEveryRequestMakesNoDeadLetter(t *testing.T) {
	for _, rules := range [][]string{nil, {"rollback.4XX", "false", "rollback.5XX", "false"}, {"defaultRollback", "false"}, {"rollback.404", "false"}} {
		for _, status := range []int{400, 401, 403, 404, 413, 422, 429, 500, 503} {
			for _, size := range []int{1, 5, 1000} {
				r, bodies := newRig(t, rules...), numbered("e", size)
				r.status = always(status)
				if err := r.deliver(bodies...); err == nil || len(r.requests) > 50 {
					t.Errorf("%v, status %d, %d events: %d requests and %v, want a few and an error", rules, status, size, len(r.requests), err)
				}
				r.status = nil
				r.mustDeliver(bodies...)
				r.want("stored", r.stored, bodies...)
				r.want("dead letters", r.letters)
			}
		}
	}
}

func TestAnOutageThatEndsOrBeginsDuringADeliveryMakesNoDeadLetter(t *testing.T) {
	for turn := 1; turn < 12; turn++ {
		for _, ends := range []bool{true, false} {
			r, bodies := newRig(t, "maxRequestBytes", "24"), numbered("e", 60)
			r.status = func(string) int {
				if len(r.requests) <= turn == ends {
					return 400
				}
				return 200
			}
			if err := r.deliver(bodies...); err != nil {
				r.status = nil
				r.mustDeliver(bodies...)
			}
			r.want("stored", slices.Sorted(slices.Values(r.stored)), bodies...)
			r.want("dead letters", r.letters)
		}
	}
}

// A table with other columns accepts an empty request, and nothing else.
func TestAServerThatAcceptsNoEventDoesNotEmptyTheChannel(t *testing.T) {
	r := newRig(t)
	r.status = refusing(400)
	if err := r.deliver(numbered("bad", 100)...); err == nil || !strings.Contains(err.Error(), "refuses every event") {
		t.Errorf("a full batch: %v", err)
	}
	for range 100 {
		_ = r.deliver("bad") // fails once there are enough letters
	}
	if len(r.letters) != refusedInARowMax {
		t.Errorf("100 single events made %d dead letters, want %d", len(r.letters), refusedInARowMax)
	}
	r.mustDeliver("bad", "good")
	r.want("stored", r.stored, "good")
}

func TestAGoodEventIsFoundBehindManyBadOnes(t *testing.T) {
	for _, after := range []int{0, 50} {
		r := newRig(t)
		r.status = refusing(400)
		bodies := slices.Concat(numbered("bad", 50), []string{"good"}, numbered("bad", after))
		for attempt := 0; r.deliver(bodies...) != nil; attempt++ {
			if after == 0 || attempt == 1000 {
				t.Fatalf("with %d bad events after it, attempt %d has failed", after, attempt)
			}
		}
		r.want("stored", r.stored, "good")
		if len(r.letters) != 50+after {
			t.Errorf("%d dead letters, want %d", len(r.letters), 50+after)
		}
	}
}

func TestALoneRefusedEventWaitsForAnotherIfEmptyRequestsAreRefused(t *testing.T) {
	r := newRig(t, "batchFormat", "array")
	r.status = func(body string) int {
		if body == "[]" {
			return 400
		}
		return refusing(400)(body)
	}
	if err := r.deliver("bad"); err == nil {
		t.Error("the event was settled without a sign that the server works")
	}
	r.mustDeliver("bad", "good")
	r.want("dead letters", r.letters, "bad: http 400")
}

func TestTheRefusedRestOfABatchDoesNotBlockTheChannel(t *testing.T) {
	for emptyStatus, want := range map[int]time.Duration{200: 0, 400: outageWait} {
		synctest.Test(t, func(t *testing.T) {
			r, began := newRig(t, "maxRequestBytes", "5"), time.Now()
			r.status = func(body string) int {
				if body == "" {
					return emptyStatus
				}
				return refusing(400)(body)
			}
			for r.deliver(append([]string{"good"}, numbered("bad", 30)...)...) != nil && time.Since(began) < time.Hour {
				time.Sleep(5 * time.Second)
			}
			r.want("stored", r.stored, "good")
			if waited := time.Since(began); len(r.letters) != 30 || waited != want {
				t.Errorf("empty requests get %d: %d dead letters after %v, want 30 after %v", emptyStatus, len(r.letters), waited, want)
			}
		})
	}
}

func TestRollbackPropertiesChooseWhatIsSplit(t *testing.T) {
	for _, c := range []struct {
		rule   string
		status int
		split  bool
	}{
		{"acceptHeader=*/*", 500, false},
		{"rollback.500=false", 500, true},
		{"rollback.400=true", 400, false},
		{"rollback.4XX=true", 400, false},
		{"rollback.4XX=false", 409, true},
		{"rollback.4XX=false", 429, false},
		{"rollback.404=false", 404, true},
		{"defaultRollback=false", 500, true},
		{"defaultRollback=false", 503, false},
	} {
		r := newRig(t, strings.Split(c.rule, "=")...)
		r.status = refusing(c.status)
		if err := r.deliver("good", "bad"); (err == nil) != c.split || (len(r.letters) == 1) != c.split {
			t.Errorf("%s, status %d: %v and letters %q; want split %v", c.rule, c.status, err, r.letters, c.split)
		}
	}
}

func TestARateLimitDuringASplitNeitherRepeatsEventsNorStopsThem(t *testing.T) {
	for _, at := range []int{0, 333, 999} {
		r, bodies := newRig(t), numbered("e", 1000)
		good := slices.Delete(slices.Clone(bodies), at, at+1)
		bodies[at] = "bad"
		r.status = func(body string) int {
			if len(r.requests)%4 == 0 {
				return 429
			}
			return refusing(400)(body)
		}
		for attempt := 0; r.deliver(bodies...) != nil; attempt++ {
			if attempt == 100 {
				t.Fatalf("event %d is bad: no progress after %d events", at, len(r.stored))
			}
		}
		r.want("stored", r.stored, good...)
		r.want("dead letters", r.letters, "bad: http 400")
	}
}

func TestAnotherEventAtASettledPlaceIsSent(t *testing.T) {
	r := newRig(t, "maxRequestBytes", "1")
	r.status = refusing(503)
	if err := r.deliver("old", "bad"); err == nil {
		t.Fatal("status 503 is no error")
	}
	r.mustDeliver("new")
	r.want("stored", r.stored, "old", "new")
}

func TestRetryAfterIsHonouredUpToItsBound(t *testing.T) {
	const date = "Sun, 06 Nov 1994 08:49:00 GMT" // the server's clock is wrong
	for text, want := range map[string]time.Duration{
		"30": 30 * time.Second, "Sun, 06 Nov 1994 08:49:45 GMT": 45 * time.Second,
		"86400": 10 * time.Minute, "99999999999999999999": 10 * time.Minute, "Fri, 31 Dec 9999 23:59:59 GMT": 10 * time.Minute,
		"-5": 0, "soon": 0, "Sun, 06 Nov 1994 08:00:00 GMT": 0,
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			r.status, r.header = always(429), http.Header{"Retry-After": {text}, "Date": {date}}
			if err := r.deliver("a"); err == nil {
				t.Fatal("status 429 is no error")
			}
			r.status = nil
			began := time.Now()
			for r.deliver("a") != nil {
				time.Sleep(time.Second)
			}
			if waited := time.Since(began); waited != want || len(r.requests) != 2 {
				t.Errorf("Retry-After: %s: request %d came after %v, want the second after %v", text, len(r.requests), waited, want)
			}
		})
	}
}

func TestBackoffPropertiesPauseBetweenBatchesAndNotWithin(t *testing.T) {
	for rule, want := range map[string]time.Duration{"defaultBackoff": 0, "backoff.4XX": 3 * time.Second, "backoff.200": 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			r, began := newRig(t, rule, "true"), time.Now()
			r.status = refusing(400)
			for range 3 {
				r.mustDeliver("a", "bad", "b", "c")
			}
			if took := time.Since(began); took != want {
				t.Errorf("%s: three batches took %v, want %v", rule, took, want)
			}
		})
	}
}

// The server gives a request 10 s, on a link of 16 kB a second.
func TestRequestsShrinkUntilTheyPassAServersOwnTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, bodies := newRig(t, "requestTimeout", "60000"), numbered(strings.Repeat("x", 1000), 1000)
		r.status = func(body string) int {
			took := time.Duration(len(body)) * time.Second / 16000
			time.Sleep(min(took, 10*time.Second))
			if took > 10*time.Second {
				return http.StatusGatewayTimeout
			}
			return 200
		}
		for attempt := 0; r.deliver(bodies...) != nil; attempt++ {
			if attempt == 5 {
				t.Fatalf("no progress: %d events are stored", len(r.stored))
			}
		}
		if !slices.Equal(r.stored, bodies) {
			t.Errorf("%d events are stored, want each of %d once", len(r.stored), len(bodies))
		}
		r.status = nil
		for range 30 {
			r.requests = nil
			r.mustDeliver(bodies...)
		}
		if len(r.requests) != 1 {
			t.Errorf("on a fast link a batch still takes %d requests", len(r.requests))
		}
	})
}

func TestClickHousesBadRowIsADeadLetterAndItsOverloadIsRetried(t *testing.T) {
	for text, letters := range map[string]int{
		"Code: 27, e.displayText() = DB::Exception: Cannot parse input: expected { before: bad\n: (at row 1)\n": 1,
		"Code: 252, e.displayText() = DB::Exception: Too many parts (300).":                                     0,
	} {
		r := newRig(t)
		r.status = func(body string) int {
			status := refusing(500)(body)
			if r.text = ""; status == 500 {
				r.text = text
			}
			return status
		}
		if err := r.deliver("good", "bad"); len(r.letters) != letters || (err == nil) != (letters > 0) {
			t.Errorf("%q: %v and letters %q, want %d", text, err, r.letters, letters)
		}
	}
}

// No good event can join a stack trace that fills its channel.
func TestABatchOfOnlyBadEventsDoesNotBlockTheChannel(t *testing.T) {
	for size, want := range map[int]int{1: 999, 40: 960, 1000: 0} {
		synctest.Test(t, func(t *testing.T) {
			r, began := newRig(t), time.Now()
			r.status = always(400)
			for time.Since(began) < 3*outageWait && len(r.letters) <= want {
				if r.deliver(numbered("bad", size)...) != nil {
					time.Sleep(5 * time.Second)
				} else if waited := time.Since(began); waited != outageWait {
					t.Fatalf("batches of %d: dead letters after %v, want %v", size, waited, outageWait)
				}
			}
			if len(r.letters) != want {
				t.Errorf("batches of %d: %d dead letters, want %d", size, len(r.letters), want)
			}
		})
	}
}

func TestAnErrorOfClickHouseWithStatus200IsNoDelivery(t *testing.T) {
	for _, format := range []string{"lines", "none"} {
		r := newRig(t, "batchFormat", format)
		r.text = "Code: 241, e.displayText() = DB::Exception: Memory limit (for query) exceeded"
		if err := r.deliver("a"); err == nil || !strings.Contains(err.Error(), "Memory limit") {
			t.Errorf("with batchFormat %s: got %v, want the server's error", format, err)
		}
		r.text = `{"echo":"Code: 241. DB::Exception: in an event"}`
		r.mustDeliver("a")
	}
}

func TestAGoodEventSettlesTheStackTraceBeforeItAtOnce(t *testing.T) {
	for _, lines := range []int{40, 1100} {
		r, trace := newRig(t, "batchSize", "30"), numbered("bad", lines)
		r.status = refusing(400)
		if _, ok := errors.AsType[private.Ambiguous](r.deliver(trace...)); !ok {
			t.Fatalf("%d refused lines: the sink does not ask for later events", lines)
		}
		r.mustDeliver(append(trace, "good")...)
		r.want("stored", r.stored, "good")
		if len(r.letters) != lines {
			t.Errorf("%d dead letters, want %d", len(r.letters), lines)
		}
		for _, request := range r.requests {
			if n := len(strings.Fields(request)); n > 30 {
				t.Fatalf("a request has %d events, more than batchSize", n)
			}
		}
	}
}

// The retries of a refused batch have the events that arrived meanwhile, until the channel is full.
func TestALongOutageUnderSteadyTrafficMakesNoDeadLetter(t *testing.T) {
	for _, acceptedRequests := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			r, bodies := newRig(t, "maxRequestBytes", "60"), numbered("e", 1200)
			r.status = func(string) int {
				if len(r.requests) <= acceptedRequests {
					return 200
				}
				return 400
			}
			for retry := 1; retry < 60; retry++ {
				_ = r.deliver(bodies[:min(50*retry, len(bodies))]...) // a success shows as letters
				time.Sleep(5 * time.Second)
			}
			r.status = nil
			r.mustDeliver(bodies...)
			if len(r.letters) > 0 || !slices.Equal(r.stored, bodies) {
				t.Errorf("%d dead letters and %d stored, want none and %d", len(r.letters), len(r.stored), len(bodies))
			}
		})
	}
}
