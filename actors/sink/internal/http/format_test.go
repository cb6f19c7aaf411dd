package http

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestAnEventIsOneLineOrElementOrADeadLetter(t *testing.T) {
	bodies := []string{"plain", "", "ended\n", "two\nlines", "{\n \"a\": \"b c\"\n}", `1,"2"`, "007", "\xff"}
	event := func(body string) string { return `{"headers":{"host":"h1"},"body":` + body + "}" }
	var events []string
	for _, body := range []string{`"plain"`, `""`, `"ended\n"`, `"two\nlines"`, `"{\n \"a\": \"b c\"\n}"`, `"1,\"2\""`, `"007"`} {
		events = append(events, event(body))
	}
	notText := []string{"\xff: serialize"}
	for _, c := range []struct {
		batch, event, mediaType string
		requests, letters       []string
	}{
		{"lines", "body", "text/plain", []string{"plain\nended\n{\"a\":\"b c\"}\n1,\"2\"\n007\n\xff\n"}, []string{"two\nlines: serialize"}},
		{"array", "body", "application/json", []string{`["plain","ended\n","two\nlines",` + bodies[4] + `,"1,\"2\"","007"]`}, notText},
		{"lines", "json", "application/x-ndjson", []string{strings.Join(events, "\n") + "\n"}, notText},
		{"array", "json", "application/json", []string{"[" + strings.Join(events, ",") + "]"}, notText},
		{"none", "json", "application/json", events, notText},
		{"none", "body", "text/plain", append([]string{"plain"}, bodies[2:]...), nil},
	} {
		for _, compression := range []string{"none", "gzip"} {
			t.Run(c.batch+"/"+c.event+"/"+compression, func(t *testing.T) {
				r := newRig(t, "batchFormat", c.batch, "eventFormat", c.event, "compression", compression)
				r.mustDeliver(bodies...)
				r.want("requests", r.requests, c.requests...)
				r.want("dead letters", r.letters, c.letters...)
				r.want("Content-Type", r.last["Content-Type"], c.mediaType)
				if packed := r.last.Get("Content-Encoding") == "gzip"; packed != (compression == "gzip") {
					t.Errorf("Content-Encoding is %q", r.last.Get("Content-Encoding"))
				}
			})
		}
	}
}

func TestABatchWithNothingToSendMakesNoRequest(t *testing.T) {
	r := newRig(t, "batchFormat", "array")
	r.mustDeliver("", "\xff")
	r.want("requests", r.requests)
}

func TestARequestKeepsToMaxRequestBytesUnlessOneEventIsLarger(t *testing.T) {
	r := newRig(t, "batchFormat", "array", "maxRequestBytes", "9")
	r.mustDeliver("a", "b", "c", "a long one", "d", "ee")
	r.want("requests", r.requests, `["a","b"]`, `["c"]`, `["a long one"]`, `["d"]`, `["ee"]`)
}

func TestHeadersAreSentAndNeverQuoted(t *testing.T) {
	for _, format := range []string{"none", "lines"} {
		r := newRig(t, "batchFormat", format, "token", "t0ps3cret", "headers.Cookie", "id=c00kie; x=y", "contentTypeHeader", "text/csv")
		r.status, r.text = always(http.StatusUnauthorized), "who is t0ps3cret\nwith c00kie?"
		err := r.deliver("a")
		r.want("Authorization", r.last["Authorization"], "Bearer t0ps3cret")
		r.want("Cookie", r.last["Cookie"], "id=c00kie; x=y")
		r.want("Content-Type", r.last["Content-Type"], "text/csv")
		if want := "http://service/*** returned HTTP status 401: who is *** with ***?; check token or headers"; err == nil || err.Error() != want {
			t.Errorf("%s: got %v, want %s", format, err, want)
		}
	}
}

func TestTheSecretsOfTheEndpointAreNeverQuoted(t *testing.T) {
	r := newRig(t, "endpoint", "http://me:hunter2@service/in?u=me&p=s3%2fcret")
	r.status, r.text = always(http.StatusNotFound), "Cannot POST /in?u=me&p=s3%2fcret s3/cret hunter2 Basic bWU6aHVudGVyMg=="
	if err, want := r.deliver("a"), "Cannot POST /in?*** *** *** Basic ***"; err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestPropertiesThatFlumeIgnoresDoNotStopTheSink(t *testing.T) {
	r := newRig(t, "batchFormat", "none", "batchSize", "100 # events", "compression", "true", "headers.content-type", "text/csv")
	r.mustDeliver("a", "b")
	r.want("requests", r.requests, "a", "b")
	r.want("Content-Type", r.last["Content-Type"], "text/csv")
	r.want("Content-Encoding", r.last["Content-Encoding"])
}

func TestARedirectIsNotFollowed(t *testing.T) {
	for _, status := range []int{301, 302, 307, 308} {
		r := newRig(t, "token", "t0ps3cret", "defaultRollback", "false")
		r.status = always(status)
		r.header.Set("Location", "http://elsewhere/")
		if err := r.deliver("a"); err == nil || len(r.requests) != 1 {
			t.Errorf("status %d: %d requests and %v, want one and an error", status, len(r.requests), err)
		}
	}
}

func FuzzAnEventStaysOneElement(f *testing.F) {
	for _, body := range []string{"a", `{"a":1},{"b":2}`, "]", "\x00\\\"", "[1]\n"} {
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body string) {
		if body == "" || !utf8.ValidString(body) {
			t.Skip("it is not sent")
		}
		r := newRig(t, "batchFormat", "array", "maxRequestBytes", "100000000")
		r.mustDeliver(body, "next")
		var elements []any
		if err := json.Unmarshal([]byte(r.requests[0]), &elements); err != nil || len(elements) != 2 {
			t.Fatalf("%q became %q: %v", body, r.requests[0], err)
		}
		if text, ok := elements[0].(string); ok && text != body {
			t.Errorf("%q arrived as %q", body, text)
		}
	})
}

func TestATokenInThePathIsNeverQuoted(t *testing.T) {
	r := newRig(t, "endpoint", "http://service/hooks/webhooktoken")
	r.status, r.text = always(http.StatusNotFound), "cannot POST /hooks/webhooktoken: webhooktoken is unknown"
	want := "http://service/*** returned HTTP status 404: cannot POST ***: *** is unknown"
	if err := r.deliver("a"); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
