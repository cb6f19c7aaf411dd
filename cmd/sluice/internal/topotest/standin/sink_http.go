package standin

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// serveHTTP starts a server for a sink, and returns its URL. handle turns the body of a POST
// into the JSON answer. Any other request gets otherAnswer.
func (c *component) serveHTTP(otherAnswer string, handle func(body []byte) (answer string, err error)) string {
	listener, err := net.Listen("tcp", loopback+":0")
	if !c.ok(err) {
		return ""
	}
	server := &http.Server{ReadHeaderTimeout: callTimeout, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := otherAnswer
		if r.Method == http.MethodPost {
			body, err := readBody(w, r)
			if err == nil {
				answer, err = handle(body)
			}
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, answer) // the sink retries
	})}
	go func() { _ = server.Serve(listener) }() // until Close
	c.onClose(server.Close)
	return "http://" + listener.Addr().String()
}

func readBody(w http.ResponseWriter, r *http.Request) (_ []byte, err error) {
	body := r.Body
	if r.Header.Get("Content-Encoding") == "gzip" {
		if body, err = compression.OpenGzip(body); err != nil {
			return nil, err
		}
	}
	return io.ReadAll(http.MaxBytesReader(w, body, requestMax))
}

func httpSink(c *component) {
	if c.wantsHeaders() {
		c.rehearse("", map[string]string{"endpoint": c.serveHTTP("{}", func([]byte) (string, error) { return "{}", nil })})
		swapForCollector(c)
		return
	}
	box, endpoint := &inbox{}, topologies.Redact(c.Settings.String("endpoint"))
	c.values["endpoint"] = c.serveHTTP("{}", func(body []byte) (string, error) {
		events, err := postedEvents(c.Settings, body)
		for _, event := range events {
			box.add(Arrival{Body: event, Path: endpoint})
		}
		return "{}", err
	})
	c.moved("endpoint", "a server on loopback that answers 200")
	c.collect(box)
}

func otlpSink(c *component) {
	box := &inbox{}
	c.values["encoding"] = "json"
	c.values["endpoint"] = c.serveHTTP("{}", func(body []byte) (string, error) {
		var request otlpRequest
		if err := json.Unmarshal(body, &request); err != nil {
			return "", err
		}
		box.add(request.arrivals()...)
		return "{}", nil
	})
	c.moved("endpoint", "an OTLP/JSON receiver on loopback")
	c.collect(box)
}

// bulkReceiver is Elasticsearch's bulk API. As there, a document that comes again under the
// same index and id is not a second one.
type bulkReceiver struct {
	inbox
	ids   sync.Map
	table string // of the HBase sink that it stands in for
}

func elasticsearchSink(c *component) {
	c.moved("hostNames", "a bulk API on loopback that accepts every document")
	c.receiveBulk(&bulkReceiver{})
}

// hbaseSink swaps in the sink with the same guarantee: both derive a key from the event's
// position in its channel, so that a retry overwrites.
func hbaseSink(c *component) {
	if c.part(kinds.HBaseSerializer, "serializer") != "" {
		c.rehearse("table columnFamily serializer serializer.", nil)
	}
	c.values["type"], c.values["indexNameBuilder"], c.values["batchSize"] = "elasticsearch", "simple", c.swappedBatchSize()
	c.changed("type", c.afterRehearsal("an elasticsearch sink to a receiver on loopback"))
	c.receiveBulk(&bulkReceiver{table: c.Settings.String("table")})
}

func (c *component) receiveBulk(r *bulkReceiver) {
	c.values["hostNames"] = c.serveHTTP(`{"version":{"number":"8.0.0"}}`, r.bulk)
	c.collect(r)
}

func (r *bulkReceiver) bulk(body []byte) (string, error) {
	type target struct {
		Index string `json:"_index"`
		ID    string `json:"_id"`
	}
	var items []string
	for in := json.NewDecoder(bytes.NewReader(body)); in.More(); {
		var action map[string]target
		var document map[string]json.RawMessage
		if err := errors.Join(in.Decode(&action), in.Decode(&document)); err != nil {
			return "", err
		}
		for _, at := range action {
			if _, again := r.ids.LoadOrStore(at, true); !again {
				a := documentArrival(document)
				if a.Table = r.table; a.Table == "" {
					a.Index = at.Index
				}
				r.add(a)
			}
		}
		items = append(items, `{"index":{"status":201}}`)
	}
	return `{"items":[` + strings.Join(items, ",") + `]}`, nil
}

// documentArrival undoes the logstash or the dynamic serializer.
func documentArrival(document map[string]json.RawMessage) Arrival {
	body, fields := document["body"], document
	if logstash := map[string]json.RawMessage(nil); body == nil && json.Unmarshal(document["@fields"], &logstash) == nil {
		body, fields = document["@message"], logstash
	} else {
		delete(fields, "body")
	}
	a := Arrival{Body: jsonText(body), Headers: map[string]string{}}
	for name, value := range fields {
		a.Headers[name] = jsonText(value)
	}
	return a
}

// postedEvents returns the bodies of the events in a request of the http sink that has settings s.
func postedEvents(s topologies.Settings, request []byte) (bodies []string, err error) {
	is := func(property, word string) bool {
		return strings.EqualFold(strings.TrimSpace(s.String(property)), word)
	}
	var parts []json.RawMessage
	switch {
	case is("batchFormat", "array"):
		if err := json.Unmarshal(request, &parts); err != nil {
			return nil, err
		}
	case is("batchFormat", "lines"):
		for line := range bytes.Lines(request) {
			parts = append(parts, bytes.TrimSuffix(line, []byte("\n")))
		}
	default:
		parts = append(parts, request)
	}
	for _, part := range parts {
		event := struct{ Body string }{string(part)}
		if is("eventFormat", "json") {
			err = json.Unmarshal(part, &event)
		} else if is("batchFormat", "array") && part[0] == '"' {
			err = json.Unmarshal(part, &event.Body)
		}
		if err != nil {
			return nil, err
		}
		bodies = append(bodies, event.Body)
	}
	return bodies, nil
}
