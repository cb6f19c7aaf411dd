package standin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

var (
	syslogPriority = regexp.MustCompile(`^<\d{1,3}>`)
	syslogLine     = lineFormat{name: "syslog", headers: []string{"host", "timestamp", "Facility", "Severity"}, text: syslogMessage}
)

// syslogMessage is the body if that is a whole message, and otherwise the body behind a
// header that has the event's host, timestamp, Facility and Severity.
func syslogMessage(e Event) string {
	if syslogPriority.MatchString(e.Body) {
		return e.Body
	}
	number := func(header string, fallback int64) int64 {
		if n, err := strconv.ParseInt(e.Headers[header], 10, 64); err == nil {
			return n
		}
		return fallback
	}
	const user, info = 1, 6
	at := time.UnixMilli(number("timestamp", time.Now().UnixMilli())).UTC()
	return fmt.Sprintf("<%d>1 %s %s %s", number("Facility", user)*8+number("Severity", info),
		at.Format("2006-01-02T15:04:05.000Z"), cmp.Or(e.Headers["host"], "localhost"), e.Body)
}

func syslogTCPSource(c *component) {
	c.feed(newLineProducer(c.listen("host"), syslogLine, c.encoder("charset"), false), batchMax, false, false)
}

func syslogUDPSource(c *component) { c.feedUDP(c.listen("host"), syslogLine) }

// multiportProducer sends to the first port, or to the one that an event's port header names.
type multiportProducer struct {
	header, first string
	ports         map[string]*lineProducer // by the port in production
}

func multiportSource(c *component) {
	header := strings.TrimSpace(c.Settings.String("portHeader"))
	f := &multiportProducer{header: cmp.Or(header, "port"), ports: map[string]*lineProducer{}}
	format := syslogLine
	format.headers = append(slices.Clone(format.headers), f.header)
	var local, pairs []string
	for _, port := range c.Settings.List("ports") {
		moved, charset := c.freePort(), "charset.default"
		if own := "charset.port." + port; c.Settings.Has(own) {
			charset, c.values["charset.port."+moved] = own, c.Settings.String(own)
		}
		f.first = cmp.Or(f.first, port)
		f.ports[port] = newLineProducer(net.JoinHostPort(loopback, moved), format, c.encoder(charset), false)
		local, pairs = append(local, moved), append(pairs, fmt.Sprintf("%q: %q", moved, port))
	}
	c.values["host"], c.values["ports"] = loopback, strings.Join(local, " ")
	c.moved("ports", "loopback ports")
	if header != "" {
		c.restoreHeader(header, fmt.Sprintf("{%s}[headers[%q]]", strings.Join(pairs, ", "), header))
	}
	c.feed(f, batchMax, false, false)
}

func (f *multiportProducer) port(e Event) string { return cmp.Or(e.Headers[f.header], f.first) }

func (f *multiportProducer) check(e Event) error {
	if port, ok := f.ports[f.port(e)]; ok {
		return port.check(e)
	}
	return fmt.Errorf("the source has no port %q; it has: %s", f.port(e), strings.Join(slices.Sorted(maps.Keys(f.ports)), ", "))
}

func (f *multiportProducer) send(ctx context.Context, events []Event, outcomes []Outcome) error {
	return eachRun(events, outcomes, f.port, func(port string, events []Event, outcomes []Outcome) error {
		return f.ports[port].send(ctx, events, outcomes)
	})
}

func (f *multiportProducer) close() error {
	var errs []error
	for _, port := range f.ports {
		errs = append(errs, port.close())
	}
	return errors.Join(errs...)
}
