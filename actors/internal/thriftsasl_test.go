package internal_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/internal/thriftsasl"
)

// script answers "final" with done, "bad" with an error, and anything else with more.
type script struct{ finished bool }

func (s *script) Step(message []byte) ([]byte, bool, error) {
	if string(message) == "bad" {
		return nil, false, errors.New("no such key")
	}
	s.finished = string(message) == "final"
	return []byte("r"), s.finished, nil
}

type pipe struct {
	io.Reader
	io.Writer
}

const (
	start    = "\x01\x00\x00\x00\x06GSSAPI"
	more     = "\x02\x00\x00\x00\x01r"
	final    = "\x02\x00\x00\x00\x05final"
	complete = "\x05\x00\x00\x00\x01r"
	refusal  = "\x03\x00\x00\x00\x1eKerberos authentication failed"
)

func TestNegotiation(t *testing.T) {
	for _, c := range []struct {
		server              bool
		received, sent, err string
	}{
		{true, start + more + final, more + complete, ""},
		{true, start + complete, more + refusal, "EOF"}, // the client's word is not enough
		{true, start + "\x02\x00\x00\x00\x03bad", refusal, "no such key"},
		{true, "\x01\x00\x00\x00\x05PLAIN", refusal, "did not start with the mechanism GSSAPI"},
		{true, "\x00\x00\x00\x20\x82", refusal, "set kerberos = true on both sides"},
		{true, start + "\x02\x7f\xff\xff\xff", refusal, "exceeds the limit"},
		{false, more + final + complete, start + more + more + complete, ""},
		{false, complete, start + more, "disagree"}, // nor is the server's
		{false, refusal, start + more, `refused the login: "Kerberos authentication failed"`},
	} {
		var sent bytes.Buffer
		var err error
		if conn := (pipe{strings.NewReader(c.received), &sent}); c.server {
			err = thriftsasl.Accept(conn, new(script), 0)
		} else {
			err = thriftsasl.Open(conn, new(script), []byte("r"))
		}
		if sent.String() != c.sent || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("after %q: sent %q, %v; want %q, %s", c.received, &sent, err, c.sent, c.err)
		}
	}
}

func FuzzNegotiation(f *testing.F) {
	f.Add(start + more + final)
	f.Add(more + final + complete)
	f.Fuzz(func(t *testing.T, received string) {
		var server, client script
		if thriftsasl.Accept(pipe{strings.NewReader(received), io.Discard}, &server, 0) == nil && !server.finished ||
			thriftsasl.Open(pipe{strings.NewReader(received), io.Discard}, &client, nil) == nil && !client.finished {
			t.Fatal("the negotiation succeeded before the mechanism did")
		}
	})
}
