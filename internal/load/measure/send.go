package measure

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

// The load on a source that waits for senders.
const (
	Connections      = 4
	EventsPerRequest = 100

	syslogWrite = 64 << 10        // bytes of one write to a socket
	closeWait   = 2 * time.Second // for a receiver to end a finished connection
	giveUp      = 2 * time.Minute // on a request that is refused again and again
)

// split divides text into n parts of about the same size, each of whole lines.
func split(text []byte, n int) [][]byte {
	var parts [][]byte
	for left := n; left > 1 && len(text) > 0; left-- {
		at := len(text) / left
		end := bytes.IndexByte(text[at:], '\n')
		if end < 0 {
			break
		}
		parts = append(parts, text[:at+end+1])
		text = text[at+end+1:]
	}
	return append(parts, text)
}

func inParallel(parts [][]byte, send func(part []byte) error) error {
	return errors.Join(task.Map(parts, send)...)
}

// SendSyslog sends the lines of text over TCP, a consecutive part on each connection.
func SendSyslog(ctx context.Context, address string, text []byte, connections int) error {
	return inParallel(split(text, connections), func(part []byte) error {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }()
		defer context.AfterFunc(ctx, func() { _ = c.Close() })()
		for chunk := range slices.Chunk(part, syslogWrite) {
			if _, err := c.Write(chunk); err != nil {
				return err
			}
		}
		// The receiver reads to the end before the connection is torn down.
		if err := errors.Join(c.(*net.TCPConn).CloseWrite(), c.SetReadDeadline(time.Now().Add(closeWait))); err != nil {
			return err
		}
		if _, err = io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
			return nil // this receiver keeps connections that were half closed
		}
		return err
	})
}

// Form is the JSON around a request and around each event in it.
type Form struct{ open, before, after, close string }

// Forms are those of Flume's HTTP source and of OTLP.
var Forms = map[string]Form{
	"flume": {"[", `{"headers":{"h":"a"},"body":`, "}", "]"},
	"otlp":  {`{"resourceLogs":[{"scopeLogs":[{"logRecords":[`, `{"attributes":[{"key":"h","value":{"stringValue":"a"}}],"body":{"stringValue":`, "}}", "]}]}]}"},
}

// Request appends a request for the first lines of text to dst, and returns the other lines too.
func (f Form) Request(dst, text []byte, events int) (body, rest []byte) {
	dst = append(dst, f.open...)
	for i := 0; i < events && len(text) > 0; i++ {
		if i > 0 {
			dst = append(dst, ',')
		}
		var line []byte
		line, text, _ = bytes.Cut(text, []byte{'\n'})
		dst = append(appendJSON(append(dst, f.before...), line), f.after...)
	}
	return append(dst, f.close...), text
}

// appendJSON writes text as a JSON string.
func appendJSON(dst, text []byte) []byte {
	dst = append(dst, '"')
	for _, c := range text {
		switch {
		case c == '"' || c == '\\':
			dst = append(dst, '\\', c)
		case c < ' ':
			dst = fmt.Appendf(dst, `\u%04x`, c)
		default:
			dst = append(dst, c)
		}
	}
	return append(dst, '"')
}

// SendHTTP posts the lines of text, and retries with backoff what is refused.
func SendHTTP(ctx context.Context, url string, text []byte, connections, events int, formName string) error {
	form, ok := Forms[formName]
	if !ok {
		return fmt.Errorf("%q is no form of requests; want flume or otlp", formName)
	}
	return inParallel(split(text, connections), func(part []byte) error {
		client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1}, Timeout: giveUp}
		defer client.CloseIdleConnections()
		for body := []byte{}; len(part) > 0; {
			body, part = form.Request(body[:0], part, events)
			rule := backoff.Policy{Min: 10 * time.Millisecond, Max: time.Second}.For(giveUp)
			if err := backoff.Retry(ctx, rule, func() error { return Post(ctx, client, url, body) }); err != nil {
				return err
			}
		}
		return nil
	})
}

// Post sends one request, and fails unless it is answered with success.
func Post(ctx context.Context, client *http.Client, url string, body []byte) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	_, _ = io.Copy(io.Discard, response.Body) // so that the connection is used again
	_ = response.Body.Close()
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("post to %s: %s", url, response.Status)
	}
	return nil
}

// receiver is an HTTP server that appends the body of each request to a file, as whole lines.
type receiver struct {
	server  http.Server
	serving task.Group

	mu   sync.Mutex
	file *os.File
	body bytes.Buffer
}

func startReceiver(address, path string) (*receiver, error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	r := &receiver{}
	if r.file, err = os.Create(path); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	r.server.Handler = r
	r.server.ReadHeaderTimeout = time.Minute
	r.serving.Start(func() { _ = r.server.Serve(listener) }) // until stop
	return r, nil
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if err := r.store(request); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (r *receiver) store(request *http.Request) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.body.Reset()
	if _, err := r.body.ReadFrom(request.Body); err != nil {
		return err
	}
	if !bytes.HasSuffix(r.body.Bytes(), []byte("\n")) {
		r.body.WriteByte('\n')
	}
	_, err := r.file.Write(r.body.Bytes())
	return err
}

// stop comes after the output has been checked, so its errors change nothing.
func (r *receiver) stop() {
	_ = r.server.Close()
	r.serving.Wait()
	_ = r.file.Close()
}
