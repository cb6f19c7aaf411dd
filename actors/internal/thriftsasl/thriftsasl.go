// Package thriftsasl is the negotiation of Thrift's SASL transport for GSSAPI, as Flume
// uses it: with the quality of protection "auth". After it the connection carries plain
// frames, the same as those of the framed transport.
package thriftsasl

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"
)

// A message is a status byte, a length of four bytes and the payload.
const (
	statusStart = 1 + iota
	statusOK
	statusBad
	statusError
	statusComplete
)

const (
	mechanism  = "GSSAPI"
	maxPayload = 128 << 10
)

var errNotSASL = errors.New("the peer does not speak Thrift's SASL transport; set kerberos = true on both sides")

// Exchange is one side of a GSSAPI login.
type Exchange interface {
	Step(message []byte) (reply []byte, done bool, err error)
}

func send(w io.Writer, status byte, payload []byte) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint32([]byte{status}, uint32(len(payload))), payload...))
	return err
}

// receive reads exactly one message, and turns a refusal into an error.
func receive(r io.Reader) (status byte, payload []byte, err error) {
	var head [5]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, err
	}
	status, size := head[0], int64(binary.BigEndian.Uint32(head[1:]))
	if status < statusStart || status > statusComplete {
		return 0, nil, errNotSASL
	}
	if size > maxPayload {
		return 0, nil, fmt.Errorf("a SASL message of %d bytes exceeds the limit of %d", size, maxPayload)
	}
	var body bytes.Buffer // grows only as bytes arrive
	if _, err := io.CopyN(&body, r, size); err != nil {
		return 0, nil, err
	}
	if status == statusBad || status == statusError {
		return 0, nil, fmt.Errorf("the peer refused the login: %.200q", body.Bytes())
	}
	return status, body.Bytes(), nil
}

// Accept authenticates a client, which is told only that it failed, not why, and only after
// failureDelay. The caller sets a deadline.
func Accept(conn io.ReadWriter, exchange Exchange, failureDelay time.Duration) error {
	err := accept(conn, exchange)
	if err != nil {
		time.Sleep(failureDelay)
		_ = send(conn, statusBad, []byte("Kerberos authentication failed"))
	}
	return err
}

func accept(conn io.ReadWriter, exchange Exchange) error {
	status, name, err := receive(conn)
	if err != nil {
		return err
	}
	if status != statusStart || string(name) != mechanism {
		return fmt.Errorf("the client did not start with the mechanism %s", mechanism)
	}
	for {
		_, response, err := receive(conn)
		if err != nil {
			return err
		}
		challenge, done, err := exchange.Step(response)
		if err != nil {
			return err
		}
		if done {
			return send(conn, statusComplete, challenge)
		}
		if err := send(conn, statusOK, challenge); err != nil {
			return err
		}
	}
}

// Open logs in to a server, beginning with the exchange's initial response. The caller
// sets a deadline.
func Open(conn io.ReadWriter, exchange Exchange, response []byte) error {
	if err := send(conn, statusStart, []byte(mechanism)); err != nil {
		return err
	}
	for done := false; ; {
		status := byte(statusOK)
		if done {
			status = statusComplete
		}
		if err := send(conn, status, response); err != nil {
			return err
		}
		status, challenge, err := receive(conn)
		switch {
		case err != nil:
			return err
		case done && status == statusComplete:
			return nil
		case done || status != statusOK:
			return errors.New("the server and the client disagree on when the GSSAPI exchange is complete")
		}
		if response, done, err = exchange.Step(challenge); err != nil {
			return err
		}
	}
}
