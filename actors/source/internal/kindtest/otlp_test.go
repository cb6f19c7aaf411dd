package kindtest_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/kindtest"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/persistence/record"
)

func logs(bodies ...string) string {
	var records []string
	for _, body := range bodies {
		records = append(records, fmt.Sprintf(`{"body":{"stringValue":%q}}`, body))
	}
	return `{"resourceLogs":[{"scopeLogs":[{"logRecords":[` + strings.Join(records, ",") + `]}]}]}`
}

// send returns the status, Retry-After and body of the response. target is "METHOD SCHEME PATH".
func send(ctx context.Context, src api.Source, target, body string, headers ...string) (string, error) {
	addr, err := kindtest.AddrOf(ctx, src)
	if err != nil {
		return "", err
	}
	f := strings.Fields(target)
	request, err := http.NewRequestWithContext(ctx, f[0], f[1]+"://"+addr.String()+f[2], strings.NewReader(body))
	if err != nil {
		return "", err
	}
	for _, h := range append([]string{"Content-Type: application/json; charset=utf-8"}, headers...) {
		name, value, _ := strings.Cut(h, ": ")
		request.Header.Set(name, value)
	}
	response, err := (&http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}).RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	return fmt.Sprintf("%d %s %s", response.StatusCode, response.Header.Get("Retry-After"), text), err
}

const post = "POST http /v1/logs"

func TestOTLPKeepsWhatEverySourcePromises(t *testing.T) {
	sourcetest.Run(t, sourcetest.Subject{Kind: "otlp", New: builtIn.New, Place: func(*testing.T) sourcetest.Place {
		return sourcetest.Place{Settings: map[string]string{"port": "0"}, Feed: func(ctx context.Context, src api.Source, first, n int) error {
			var bodies []string
			for i := range n {
				bodies = append(bodies, sourcetest.Line(first+i))
			}
			for retry := time.Tick(time.Millisecond); ; <-retry { // as a client does after 503
				if got, err := send(ctx, src, post, logs(bodies...)); err != nil || got == "200  {}" {
					return err
				}
			}
		}}
	}})
}

// smallChannel holds two events of at most ten bytes.
type smallChannel struct{ sourcetest.Out }

func (c *smallChannel) Store(ctx context.Context, batch *record.Slab) error {
	if batch.Len() > 2 || batch.BodyBytes() > 10 {
		batch.Release()
		return api.ErrBatchTooLarge
	}
	return c.Out.Store(ctx, batch)
}

func zipped(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = io.WriteString(w, text)
	_ = w.Close()
	return b.String()
}

func TestOTLPAnswersAsTheProtocolSays(t *testing.T) {
	out := new(smallChannel)
	src := sourcetest.New(t, builtIn.New, "otlp", map[string]string{"port": "0", "maxRequestBytes": "1000", "token": "t0ken", "ssl": "true", "keystore": kindtest.PEMFile(t)}, sourcetest.Env(t))
	sourcetest.Start(t, src, out)
	const post, gz, protobuf = "POST https /v1/logs", "Content-Encoding: gzip", "Content-Type: application/x-protobuf"
	for _, c := range []struct {
		target, body, header, want, stored string
		full                               bool
	}{
		{post, zipped(logs("a")), gz, "200  {}", "a", false},
		{post, "\x0a\x09\x12\x07\x12\x05\x2a\x03\x0a\x01\xff", protobuf, "200  ", "\xff", false},
		{post, "", protobuf, "200  ", "", false},
		{post, logs("a", "b", "c", "far too large", "d"), "", `200  {"partialSuccess":{"rejectedLogRecords":"1","errorMessage":"a log record is larger`, "a b c d", false},
		{post, logs("a"), "", `503 1 {"message":"`, "", true},
		{post, logs("a"), "Authorization: Bearer wrong", "401", "", false},
		{post, logs("a")[:30], "", `400  {"message":"not an ExportLogsServiceRequest in application/json: unexpected end of JSON input at byte 30"}`, "", false},
		{post, "\x0a\x09", protobuf, "400  \x12", "", false},
		{post, zipped(logs("a"))[:40], gz, "400", "", false},
		{post, logs("a"), gz, "400", "", false},
		{post, logs(strings.Repeat("x", 1000)), "", "413", "", false},
		{post, zipped(logs(strings.Repeat("x", 1000))), gz, "413", "", false},
		{post, logs("a"), "Content-Type: text/plain", "415", "", false},
		{post, logs("a"), "Content-Encoding: br", "415", "", false},
		{"POST https /v1/traces", "{}", "", "404", "", false},
		{"GET https /v1/logs", "", "", "405", "", false},
	} {
		before, headers := out.Len(), []string{"Authorization: bearer t0ken"}
		if out.SetFull(c.full); c.header != "" {
			headers = append(headers, c.header)
		}
		got, err := send(t.Context(), src, c.target, c.body, headers...)
		if stored := strings.Join(out.Bodies()[before:], " "); err != nil || !strings.HasPrefix(got, c.want) || stored != c.stored {
			t.Errorf("%s %.60q %s: got %q, %v and stored %q; want %q and %q", c.target, c.body, c.header, got, err, stored, c.want, c.stored)
		}
	}
}

func TestOTLPBoundsTheCopiesOfAResource(t *testing.T) {
	out := new(sourcetest.Out)
	src, _ := kindtest.Running(t, builtIn.New, "otlp", out)
	body := fmt.Sprintf(`{"resourceLogs":[{"resource":{"attributes":[{"key":%q}]},"scopeLogs":[{"logRecords":[%s{}]}]}]}`, strings.Repeat("k", 100_000), strings.Repeat("{},", 2000))
	if got, err := send(t.Context(), src, post, body); !strings.HasPrefix(got, "413") || out.Len() > 0 {
		t.Errorf("got %q, %v and %d events", got, err, out.Len())
	}
}

func TestOTLPRefusesATokenThatWasNotFilledIn(t *testing.T) {
	for _, token := range []string{"", "${env:TOKEN}"} {
		if _, err := kindtest.NewSource(builtIn.New, "otlp", map[string]string{"token": token}, sourcetest.Env(t)); err == nil || !strings.Contains(err.Error(), "not set") {
			t.Errorf("%q: got %v", token, err)
		}
	}
}
