package standin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// httpProducer posts each batch in one request.
type httpProducer struct {
	client *http.Client
	url    string
	json   bool
	// encode returns the query, with its "?", and the body.
	encode func([]Event) (query string, body []byte, err error)
}

func newHTTPProducer(url string, isJSON bool, encode func([]Event) (string, []byte, error)) *httpProducer {
	// A Transport of its own uses no proxy.
	return &httpProducer{&http.Client{Transport: &http.Transport{}, Timeout: callTimeout}, url, isJSON, encode}
}

func (f *httpProducer) check(e Event) error {
	if f.json && !utf8.ValidString(e.Body) {
		return errors.New("this source is fed with JSON, so a body must be UTF-8")
	}
	return nil
}

func (f *httpProducer) send(ctx context.Context, events []Event, outcomes []Outcome) error {
	query, body, err := f.encode(events)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, f.url+query, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if f.json {
		request.Header.Set("Content-Type", "application/json")
	}
	response, err := f.client.Do(request)
	if err != nil {
		if op := (*net.OpError)(nil); !errors.As(err, &op) || op.Op != "dial" {
			fill(outcomes, Unknown)
		}
		return err
	}
	defer func() { _ = response.Body.Close() }()
	text, _ := io.ReadAll(io.LimitReader(response.Body, 1<<10)) // the status decides
	if response.StatusCode == http.StatusOK {
		fill(outcomes, Acknowledged)
		return nil
	}
	if response.StatusCode >= http.StatusInternalServerError { // one of several channels may have them
		fill(outcomes, Unknown)
	}
	return fmt.Errorf("the source answered %s: %q", response.Status, bytes.TrimSpace(text))
}

func (f *httpProducer) close() error {
	f.client.CloseIdleConnections()
	return nil
}

func encodeJSON(events []Event) (string, []byte, error) {
	type event struct {
		Headers map[string]string `json:"headers,omitempty"`
		Body    string            `json:"body"`
	}
	all := make([]event, len(events))
	for i, e := range events {
		all[i] = event{e.Headers, e.Body}
	}
	body, err := json.Marshal(all)
	return "", body, err
}

// encodeBlob takes a single event.
func encodeBlob(events []Event) (string, []byte, error) {
	query := url.Values{}
	for name, value := range events[0].Headers {
		query.Set(name, value)
	}
	return "?" + query.Encode(), []byte(events[0].Body), nil
}

func httpSource(c *component) {
	address := "http://" + c.listen("bind") + "/"
	switch c.part(kinds.Handler, "handler") {
	case "blob":
		c.feed(newHTTPProducer(address, false, encodeBlob), 1, true, false)
		return
	case "json":
	default:
		c.changed("handler", "the JSON handler")
	}
	c.feed(newHTTPProducer(address, true, encodeJSON), c.batchSize(), true, false)
}

// swapForHTTP stands in for a source that acknowledges events once its channels have them.
func swapForHTTP(c *component) {
	c.values["type"] = "http"
	c.changed("type", "an http source")
	c.feed(newHTTPProducer("http://"+c.listen("bind")+"/", true, encodeJSON), c.batchSize(), true, false)
}

func otlpSource(c *component) {
	c.feed(newHTTPProducer("http://"+c.listen("bind")+"/v1/logs", true, encodeOTLP), c.batchSize(), true, false)
}

// encodeOTLP maps headers to fields as docs/pipelines/otlp.md does, for the most common ones.
func encodeOTLP(events []Event) (string, []byte, error) {
	var request otlpRequest
	for _, e := range events {
		var resource otlpResourceLogs
		record := otlpRecord{Body: otlpString(e.Body)}
		for name, value := range e.Headers {
			switch key, ofResource := strings.CutPrefix(name, "resource."); {
			case ofResource:
				resource.Resource.Attributes = append(resource.Resource.Attributes, otlpAttribute{key, otlpString(value)})
			case name == "timestamp":
				record.Time = json.Number(value + "000000")
			case name == "otlp.severity_text":
				record.Severity = value
			default:
				record.Attributes = append(record.Attributes, otlpAttribute{name, otlpString(value)})
			}
		}
		resource.ScopeLogs = []otlpScopeLogs{{[]otlpRecord{record}}}
		request.ResourceLogs = append(request.ResourceLogs, resource)
	}
	body, err := json.Marshal(request)
	return "", body, err
}
